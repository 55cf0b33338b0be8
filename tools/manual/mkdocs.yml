# Used by tools/build-manual. The hooks supply the pages and the navigation.
site_name: !ENV QUEEN_MANUAL_TITLE
docs_dir: ../../docs
use_directory_urls: false # file:// does not open a folder's index.html
hooks: [hooks.py]
theme:
  name: material
  custom_dir: theme
  font: false # the theme would load it from another host
  features: [navigation.tabs, navigation.tabs.sticky, navigation.expand]
  palette: {primary: indigo}
extra_css: [manual.css]
plugins:
  - search:
      separator: '[\s\-/.,:^~+(){}="]+' # also splits routes and code into words
