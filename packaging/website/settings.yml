# The settings of Zensical. The folders and the navigation are added by __main__.py.
site_name: gossip
# With this, the pages can also be opened as files.
use_directory_urls: false
theme:
  # The site loads nothing from other hosts.
  font: false
  features: [content.code.copy, navigation.footer, navigation.tabs, search.highlight]
  palette:
    - {media: "(prefers-color-scheme: light)", scheme: default}
    - {media: "(prefers-color-scheme: dark)", scheme: slate}
extra:
  generator: false
  # search.py writes this script. The plugin `offline` does the same job, but loads a script from another host.
  polyfills: [search-in-files.js]
extra_css: [site.css]
plugins: [search]
markdown_extensions:
  - sane_lists
  - tables
  - pymdownx.highlight
  - pymdownx.superfences
  - toc: {permalink: true, toc_depth: 3}
validation:
  invalid_links: true
  invalid_link_anchors: true
