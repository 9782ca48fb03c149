"""README, "Rerunner": gdiv glaciers and gdiv sources."""

from _command import command as gdiv

assert {"mer-de-glace", "jakobshavn"} <= {
    line.split()[0] for line in gdiv("glaciers").splitlines() if line
}
assert {"twin", "earth-search"} <= {
    line.split()[0] for line in gdiv("sources").splitlines() if line
}
