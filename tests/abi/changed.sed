# Edits the lines of a former release's C tests whose result has changed on purpose. Each is in CHANGELOG.md.
# Remove an edit when RELEASE in the Makefile has the new result.
