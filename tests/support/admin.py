"""Turns access control on for the nodes of a test."""


def admin_token_flags(directory, token):
    """Writes the token to the file `admin`, which only its owner can read, and returns the flags that name the file."""
    file = directory / "admin"
    file.write_text(token)
    file.chmod(0o600)
    return "--admin-token-file", str(file)
