"""What every room needs: conventions, errors, files, threads and the installation."""
