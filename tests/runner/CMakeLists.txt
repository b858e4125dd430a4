# The scripts that run the tiers, tried on a miniature project; see README.md.
add_pytests(runner full compute)
