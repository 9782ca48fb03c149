"""Operations on arrays of pixels: contrast, cells, splines, correlation and equations."""
