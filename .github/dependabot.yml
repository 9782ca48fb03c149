version: 2
updates:
  - package-ecosystem: github-actions
    directory: /
    schedule:
      interval: monthly
    cooldown:
      default-days: 7
    groups:
      actions:
        patterns: ["*"]

  # Upgrades constraints.txt as one group, so that the versions stay compatible. `make constraints` regenerates it.
  - package-ecosystem: pip
    directory: /
    schedule:
      interval: monthly
    cooldown:
      default-days: 7
    versioning-strategy: increase-if-necessary
    groups:
      python:
        patterns: ["*"]
