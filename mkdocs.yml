# The manual as a site. tools/site copies the pages to docs_dir, and adds the name and the navigation.
INHERIT: build/site-source/navigation.yml
docs_dir: build/site-source/pages
site_dir: build/site
strict: true

validation:
  omitted_files: warn
  absolute_links: warn
  unrecognized_links: warn
  anchors: warn

theme:
  name: material
  font: false
  features: [content.code.copy, navigation.footer, navigation.indexes, search.highlight]
  palette:
    - {media: "(prefers-color-scheme: light)", scheme: default, primary: blue grey}
    - {media: "(prefers-color-scheme: dark)", scheme: slate, primary: blue grey}

extra_css: [assets/style.css]

plugins: [search, offline]

extra:
  generator: false
  # The search needs this script on a page from file://. Without a copy, the theme loads it from the network.
  polyfills: [assets/iframe-worker.js]

markdown_extensions:
  - tables
  - pymdownx.highlight:
      pygments_lang_class: true
  - pymdownx.superfences
  - toc:
      permalink: true
      # The same anchors as in the repository's own view of a page.
      slugify: !!python/object/apply:pymdownx.slugs.slugify {kwds: {case: lower}}
