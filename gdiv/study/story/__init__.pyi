from .beginning import begin_notebook as begin_notebook
from .other_matchers import compare_matchers as compare_matchers
from .publishing import map_recipes as map_recipes, publish_joint as publish_joint
from .recipes import (
    open_scenes as open_scenes,
    save_mosaics as save_mosaics,
    score_maps as score_maps,
)
