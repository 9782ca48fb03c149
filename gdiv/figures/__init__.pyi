from .along_flow import (
    plot_profile_in_time as plot_profile_in_time,
    plot_speed_along as plot_speed_along,
)
from .change import plot_speed_in_time as plot_speed_in_time, plot_trend as plot_trend
from .errors import (
    plot_case as plot_case,
    plot_glaciers as plot_glaciers,
    plot_relative_errors as plot_relative_errors,
    plot_reliability as plot_reliability,
    plot_subsampling as plot_subsampling,
)
from .interactive import interactive_map as interactive_map
from .learning import (
    plot_learning as plot_learning,
    plot_schedule as plot_schedule,
    plot_tiles as plot_tiles,
)
from .method import plot_raft as plot_raft
from .pairs import (
    colour_limit as colour_limit,
    plot_pair as plot_pair,
    plot_pair_network as plot_pair_network,
    plot_pyramid as plot_pyramid,
    plot_stripes as plot_stripes,
)
from .scenes import (
    draw_outline as draw_outline,
    plot_images as plot_images,
    plot_site as plot_site,
    plot_timeline as plot_timeline,
)
from .stakes import (
    plot_profile as plot_profile,
    plot_series as plot_series,
    plot_stakes as plot_stakes,
)
from .velocity import (
    plot_differences as plot_differences,
    plot_mosaics as plot_mosaics,
    plot_speed_map as plot_speed_map,
    plot_speeds as plot_speeds,
    plot_velocity as plot_velocity,
    plot_years as plot_years,
)
