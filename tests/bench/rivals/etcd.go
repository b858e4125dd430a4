//go:build etcd

// Etcd runs the etcd server of this module's version, with etcd's usual arguments.
package main

import (
	"os"

	"go.etcd.io/etcd/server/v3/etcdmain"
)

func main() {
	etcdmain.Main(os.Args)
}
