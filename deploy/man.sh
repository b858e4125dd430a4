#!/bin/sh
# man.sh COORDD VERSION prints the manual page, which it generates from the program's help texts.
# It fails if the program cannot be run, for example because it was built for another architecture.
set -eu
if [ $# -ne 2 ]; then
    echo "usage: sh deploy/man.sh COORDD VERSION" >&2
    exit 2
fi
coordd=$1

help_text() { # Prints the output of coordd for these arguments.
    if ! text=$("$coordd" "$@") || [ -z "$text" ]; then
        echo "man.sh: '$coordd $*' failed or printed nothing. In a cross build, set COORDD_NATIVE to a coordd that runs here." >&2
        exit 1
    fi
    printf '%s\n' "$text"
}

verbatim() { # Prints its argument as preformatted text.
    echo .nf
    printf '%s\n' "$1" | sed 's/\\/\\e/g; s/-/\\-/g; s/^\([.'"'"']\)/\\\&\1/'
    echo .fi
}

overview=$(help_text help)
cat <<END
.TH COORDD 1 "" "coordd $2"
.SH NAME
coordd \- locks with leases and fencing tokens, elections, queues and keys, over HTTP
.SH SYNOPSIS
.B coordd
.I COMMAND
[\fIARGUMENT\fR]...
.SH DESCRIPTION
coordd is a coordination service. A single node stores its state durably.
A cluster of three or five nodes replicates the state with Raft and survives the loss of a minority.
.B coordd serve
runs a node. The nodes of a new cluster wait until you run
.B coordd init
once. Most other commands are clients of a running cluster.
.PP
The systemd service is named
.BR coordd ,
and
.B systemctl enable \\-\\-now coordd
starts it.
Its settings are in /etc/coordd/coordd.conf, and its data is in /var/lib/coordd.
.SH COMMANDS
END
verbatim "$(printf '%s\n' "$overview" | sed -n '/^  /p')"
for command in $(printf '%s\n' "$overview" | sed -n 's/^  \([a-z][a-z-]*\) .*/\1/p'); do
    [ "$command" != version ] || continue
    echo ".SS coordd $command"
    options=$(help_text "$command" --help)
    verbatim "$options"
done
echo ".SH OPERATIONS OF COORDD CALL"
operations=$(help_text call)
verbatim "$operations"
cat <<'END'
.SH EXAMPLE
.nf
curl \-X POST 'localhost:7400/v1/locks/deploy/acquire?ttl=30s&owner=alice'
.fi
.SH SEE ALSO
http://localhost:7400/guide/ and /v1/openapi.json of a running node,
/usr/share/doc/coordd/
END
