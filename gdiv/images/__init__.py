"""Operations on arrays of pixels, in NumPy and, in `gdiv.images.tensors`, in PyTorch."""
