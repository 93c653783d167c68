// Command bulrush-gate is a chained CNI plugin that delays new pods until the agent's rules are in the kernel.
// It implements https://www.cni.dev/docs/spec/ version 1.1.0. The agent's side is ../src/network/gate.ts.
package main

import (
	"bytes"
	"encoding/json"
	"os"
	"time"

	"github.com/containernetworking/cni/pkg/skel"
	"github.com/containernetworking/cni/pkg/types"
	"github.com/containernetworking/cni/pkg/version"
)

const (
	bootIDFile = "/proc/sys/kernel/random/boot_id"
	// The wait is short because the runtime may hold a lock meanwhile. The kubelet retries a failed ADD.
	maxWait      = 10 * time.Second
	pollInterval = 50 * time.Millisecond
	// The error code of STATUS for a plugin that cannot serve ADD requests.
	errNotAvailable = 50
	closedMessage   = "Network policy is not enforced on this node yet. Check the readiness of its bulrush-agent pod. " +
		"If Bulrush was removed, delete *-bulrush-gate.conflist from the node's CNI configuration directory."
)

type config struct {
	// The gate is open while this file contains the current boot ID.
	GateFile string `json:"gateFile"`
	// Kept as text, so that every field of every result version passes through unchanged.
	PrevResult *json.RawMessage `json:"prevResult"`
}

// begin parses the configuration and records that the runtime has called the plugin.
func begin(args *skel.CmdArgs) (config, error) {
	var conf config
	if err := json.Unmarshal(args.StdinData, &conf); err != nil {
		return conf, types.NewError(types.ErrDecodingFailure, "Invalid bulrush-gate configuration", err.Error())
	}
	if conf.GateFile == "" {
		return conf, types.NewError(types.ErrInvalidNetworkConfig, "Invalid bulrush-gate configuration", "no gateFile")
	}
	// Only the modification time matters. A failure to set it must not stop a pod.
	_ = os.WriteFile(conf.GateFile+".called", nil, 0o644)
	return conf, nil
}

func (conf config) isOpen() bool {
	opened, _ := os.ReadFile(conf.GateFile)
	boot, err := os.ReadFile(bootIDFile)
	return err == nil && bytes.Equal(opened, boot)
}

func add(args *skel.CmdArgs) error {
	conf, err := begin(args)
	if err != nil {
		return err
	}
	if conf.PrevResult == nil {
		return types.NewError(types.ErrInvalidNetworkConfig, "bulrush-gate must be chained after another plugin", "no prevResult")
	}
	for start := time.Now(); !conf.isOpen(); time.Sleep(pollInterval) {
		if time.Since(start) >= maxWait {
			return types.NewError(types.ErrTryAgainLater, closedMessage, "")
		}
	}
	_, err = os.Stdout.Write(*conf.PrevResult)
	return err
}

func del(args *skel.CmdArgs) error {
	_, err := begin(args)
	return err
}

func status(args *skel.CmdArgs) error {
	conf, err := begin(args)
	if err == nil && !conf.isOpen() {
		return types.NewError(errNotAvailable, closedMessage, "")
	}
	return err
}

func main() {
	funcs := skel.CNIFuncs{Add: add, Del: del, Status: status}
	err := skel.PluginMainFuncsWithError(funcs, version.All, "CNI plugin bulrush-gate")
	// The gate has nothing to release, and a failed DEL would leave the pod terminating.
	if err != nil && os.Getenv("CNI_COMMAND") != "DEL" {
		_ = err.Print()
		os.Exit(1)
	}
}
