from .drawing import draw_outline as draw_outline
from .graphs import (
    plot_profile_in_time as plot_profile_in_time,
    plot_series as plot_series,
    plot_speed_along as plot_speed_along,
    plot_speed_in_time as plot_speed_in_time,
)
from .method_names import method_label as method_label
from .speed_maps import (
    plot_maps as plot_maps,
    plot_scenes as plot_scenes,
    plot_speed_map as plot_speed_map,
    plot_trend as plot_trend,
    plot_velocity as plot_velocity,
)
from .study_plots import (
    plot_pyramid as plot_pyramid,
    plot_raft as plot_raft,
    plot_schedule as plot_schedule,
    plot_site as plot_site,
    plot_timeline as plot_timeline,
)
