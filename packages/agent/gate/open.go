package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// runOpen runs "bulrush-gate open [GATE_FILE]", the way out on a node without a running agent. It returns the exit code.
func runOpen(args []string) int {
	if len(args) > 1 || len(args) == 1 && strings.HasPrefix(args[0], "-") {
		fmt.Fprintln(os.Stderr, "Usage: bulrush-gate open [GATE_FILE]")
		return 2
	}
	conf := config{GateFile: defaultGateFile}
	if len(args) == 1 {
		conf.GateFile = args[0]
	}
	if err := conf.open(); err != nil {
		fmt.Fprintf(os.Stderr, "Cannot open the gate: %v. Run this command as root.\n", err)
		return 1
	}
	fmt.Println("The gate is open until the agent runs or the node reboots. Rules that an agent left still block new pods.")
	return 0
}

func (conf config) open() error {
	if err := os.MkdirAll(filepath.Dir(conf.GateFile), 0o755); err != nil {
		return err
	}
	if err := os.RemoveAll(conf.socket()); err != nil {
		return err
	}
	return os.WriteFile(conf.GateFile, nil, 0o644)
}
