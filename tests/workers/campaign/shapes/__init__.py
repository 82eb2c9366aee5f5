"""The part of the campaign that draws the shape of the deployment, and checks the alerts.

`plans` makes a shape from a seed. A `play` operates its `service` of replica.c, lets a fault last, and repairs it.
Meanwhile `prometheus` scrapes the hosts. At the end, promtool evaluates examples/alerts.yml on those series.
"""
