# Overrides deploy/compose.yaml on an engine that may not raise limits.
services:
  iggy:
    ulimits: !reset {}
