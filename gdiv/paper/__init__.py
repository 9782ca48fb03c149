"""The paper's recipe as printed: pairs, a Sobel filter, Horn-Schunck, and the mean of the pairs."""
