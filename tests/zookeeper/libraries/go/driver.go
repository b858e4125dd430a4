// The driver of go-zookeeper; see ../README.md.
package main

import (
	"bufio"
	"fmt"
	"log"
	"os"
	"strings"
	"time"

	"github.com/go-zookeeper/zk"
)

var states = map[zk.State]string{zk.StateHasSession: "connected", zk.StateDisconnected: "disconnected", zk.StateExpired: "expired"}

func report(event zk.Event) {
	if event.Type > 0 {
		fmt.Println("event", int(event.Type), event.Path)
	} else if state := states[event.State]; state != "" && event.Type == zk.EventSession {
		fmt.Println("state", state)
	}
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func main() {
	timeout, err := time.ParseDuration(os.Args[2] + "ms")
	check(err)
	client, _, err := zk.Connect(os.Args[1:2], timeout, zk.WithEventCallback(report))
	check(err)
	for input := bufio.NewScanner(os.Stdin); input.Scan(); {
		reply := "ok"
		switch command, path, _ := strings.Cut(input.Text(), " "); command {
		case "create":
			reply, err = client.Create(path, nil, zk.FlagEphemeral|zk.FlagSequence, zk.WorldACL(zk.PermAll))
		case "delete":
			err = client.Delete(path, -1)
		default:
			_, _, _, err = client.GetW(path)
		}
		check(err)
		fmt.Println("reply", reply)
	}
	client.Close()
}
