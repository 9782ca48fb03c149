"""The methods of `gdiv.study.study.Study` by their job; each class builds on the one before."""
