from .along_flow import (
    plot_profile_in_time as plot_profile_in_time,
    plot_speed_along as plot_speed_along,
)
from .change import plot_speed_in_time as plot_speed_in_time, plot_trend as plot_trend
from .learning import (
    plot_learning as plot_learning,
    plot_schedule as plot_schedule,
    plot_tiles as plot_tiles,
)
from .method import plot_raft as plot_raft
from .pairs import (
    plot_pair_network as plot_pair_network,
    plot_pyramid as plot_pyramid,
)
from .scenes import (
    draw_outline as draw_outline,
    plot_images as plot_images,
    plot_site as plot_site,
    plot_timeline as plot_timeline,
)
from .stakes import plot_stakes as plot_stakes
from .velocity import (
    plot_mosaics as plot_mosaics,
    plot_speed_map as plot_speed_map,
    plot_velocity as plot_velocity,
)
