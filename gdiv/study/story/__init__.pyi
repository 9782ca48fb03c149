from .beginning import another_run as another_run, begin_notebook as begin_notebook
from .front_page import publish_page as publish_page
from .mean_maps import (
    open_layers as open_layers,
    open_means as open_means,
    publish_layers as publish_layers,
    score_means as score_means,
)
from .paper_years import match_other_years as match_other_years
from .pictures import (
    load_picture as load_picture,
    show_speeds as show_speeds,
    show_verdicts as show_verdicts,
)
from .publishing import publish_joint as publish_joint
from .recipes import (
    open_labels as open_labels,
    save_mosaics as save_mosaics,
    score_maps as score_maps,
)
from .samples import (
    find_bare_ice as find_bare_ice,
    load_overview as load_overview,
    sample_window as sample_window,
)
from .second_glacier import (
    open_networks as open_networks,
    open_second_glacier as open_second_glacier,
    show_second_glacier as show_second_glacier,
)
from .tile_scores import score_tiles as score_tiles
