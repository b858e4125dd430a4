package coorddtest

import (
	"bufio"
	"encoding/json"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

const (
	startLimit = time.Minute
	usageError = 2
)

// startProgram runs a sandbox, or an ordinary node if a sandbox does not accept the flags.
func (n *Node) startProgram(flags []string) {
	n.t.Helper()
	directory := n.t.TempDir()
	address, rejected, log := n.run(directory, flags, "sandbox")
	if rejected && len(flags) > 0 {
		n.noSandbox = "\"coordd sandbox\" has rejected the flags: " + log
		address, _, log = n.run(directory, flags, "serve", "--data-dir", filepath.Join(directory, "data"))
	}
	if address == "" {
		n.t.Fatalf("coorddtest: the node did not start:\n%s", log)
	}
	n.URL = "http://" + address
}

// run returns the address of the node when it is ready. Otherwise it returns the log, and whether the arguments were rejected.
func (n *Node) run(directory string, flags []string, command ...string) (address string, rejected bool, log string) {
	n.t.Helper()
	binary := os.Getenv("COORD_BINARY")
	if binary == "" {
		binary = "coordd"
	}
	process := exec.Command(binary, append(append(command, "--listen", "127.0.0.1:0", "--log-format", "json"), flags...)...)
	process.Env = slices.DeleteFunc(os.Environ(), func(variable string) bool { return strings.HasPrefix(variable, "COORDD_") })
	process.Env = append(process.Env, "TMPDIR="+directory)
	process.SysProcAttr = processAttributes
	output, err := process.StderrPipe()
	if err == nil {
		err = process.Start()
	}
	if err != nil {
		n.t.Fatalf("coorddtest: %v; put coordd on PATH, set COORD_BINARY to its path, or set COORDD_SANDBOX_URL", err)
	}
	kill := func() { _ = process.Process.Kill() }
	n.t.Cleanup(func() { kill(); _ = process.Wait() })
	defer time.AfterFunc(startLimit, kill).Stop()
	address, ready, log := awaitAddress(output)
	if address == "" {
		_ = process.Wait()
		rejected = process.ProcessState.ExitCode() == usageError
	} else if !ready { // A node with a peer setting waits for this command.
		create := exec.Command(binary, "init", "--endpoints", address, "--wait", startLimit.String())
		create.Env = process.Env
		if text, err := create.CombinedOutput(); err != nil {
			return "", false, string(text)
		}
	}
	return address, rejected, log
}

func awaitAddress(output io.Reader) (address string, ready bool, log string) {
	var seen []string
	for lines := bufio.NewScanner(output); lines.Scan(); seen = append(seen, lines.Text()) {
		var line struct{ Fact, Listen string }
		if json.Unmarshal(lines.Bytes(), &line) == nil && (line.Fact == "ready" || strings.HasPrefix(line.Fact, "listening:")) {
			go io.Copy(io.Discard, output)
			address, _, _ = strings.Cut(line.Listen, ",")
			return address, line.Fact == "ready", ""
		}
	}
	return "", false, strings.Join(seen, "\n")
}
