# The manual as a website: see "The website" in deploy/docs/development.md. hooks.py takes the navigation from index.md.
site_name: Fleetgate
site_description: A Kubernetes Gateway API control plane for the Envoy gateways of many clusters
docs_dir: ../docs
site_dir: ../../bin/site
hooks: [hooks.py]

strict: true
validation:
  omitted_files: warn
  absolute_links: warn
  unrecognized_links: warn
  anchors: warn
not_in_nav: /files/

extra_css: [tables.css]
theme:
  name: material
  custom_dir: theme
  font: false # The site loads nothing from other hosts.
  features: [content.code.copy, navigation.footer, navigation.tabs, navigation.top, search.highlight]
  palette:
  - {media: "(prefers-color-scheme: light)", scheme: default}
  - {media: "(prefers-color-scheme: dark)", scheme: slate}

plugins:
- search:
    fields:
      tags: {boost: 2000.0} # The topics of a page count about as much as its title.

markdown_extensions:
- tables
- pymdownx.escapeall
- pymdownx.highlight
- pymdownx.superfences
- toc:
    permalink: true
    toc_depth: 3
    slugify: !!python/object/apply:pymdownx.slugs.slugify {kwds: {case: lower}} # the anchors of GitHub
