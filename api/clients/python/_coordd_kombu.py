"""Registers coordd:// and coordds:// with kombu, so that a program needs no import to use them.

kombu has no entry point for transports, but it always loads those for serializers. This module is outside the package,
so that programs with a different broker do not import the library."""

from kombu.transport import TRANSPORT_ALIASES

TRANSPORT_ALIASES.update(dict.fromkeys(("coordd", "coordds"), "coordd.celery._broker:Transport"))
NO_SERIALIZER = None, None, "application/x-coordd-unused"  # It has neither an encoder nor a decoder.
