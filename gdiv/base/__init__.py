"""Foundations of all packages: conventions, errors, files, threads and the installation."""
