# The folders and the navigation are added by __main__.py.
site_name: gossip
# With this, the pages can also be opened as files.
use_directory_urls: false
theme:
  name: material
  # The site loads nothing from other hosts.
  font: false
  features: [content.code.copy, navigation.footer, navigation.sections, search.highlight]
  palette:
    - {media: "(prefers-color-scheme: light)", scheme: default}
    - {media: "(prefers-color-scheme: dark)", scheme: slate}
extra:
  generator: false
extra_css: [site.css]
plugins: [search]
markdown_extensions:
  - sane_lists
  - tables
  - pymdownx.highlight
  - pymdownx.superfences
  - toc: {permalink: true, toc_depth: 3}
validation:
  anchors: warn
  unrecognized_links: warn
not_in_nav: |
  /examples/
  /reference/
  /packaging/THIRD_PARTY.md
