"""Operations on arrays of pixels, in NumPy and, in `gdiv.pixels.tensors`, in PyTorch."""
