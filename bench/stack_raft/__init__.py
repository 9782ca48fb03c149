"""The stack RAFT, an experimental network for glaciers that it has not seen.

`network` has the architecture, which is built from `costs`, `layers` and `images`. `training` draws
its batches from `simulation`, whose glaciers come from `glaciers`, and from `real_tiles`, which
reads the files of `cases`. Only `cases` needs gdiv, and only to write these files.

Lengths are in pixels, times in years, and flows point to the right and down.
"""
