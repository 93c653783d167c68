// Command bulrush-gate is a chained CNI plugin that holds a new pod until it would have its policy and a network.
// It implements https://www.cni.dev/docs/spec/ version 1.1.0. The agent's side is ../src/network/gate.ts.
package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"time"

	"github.com/containernetworking/cni/pkg/skel"
	"github.com/containernetworking/cni/pkg/types"
	"github.com/containernetworking/cni/pkg/version"
)

const (
	defaultGateFile = "/var/run/calico/bulrush-gate"
	// The wait is short because the runtime may hold a lock meanwhile. The kubelet retries a failed ADD.
	maxWait = 10 * time.Second
	// An ordinary pod waits for milliseconds at most, while a node full of held pods must not load its agent.
	minPollInterval = 5 * time.Millisecond
	maxPollInterval = 200 * time.Millisecond
	// The error code of STATUS for a plugin that cannot serve ADD requests.
	errNotAvailable = 50
)

var (
	errClosed = errors.New("Network policy is not enforced on this node yet. Check the readiness of its bulrush-agent pod. " +
		"If Bulrush was removed, delete *-bulrush-gate.conflist from the node's CNI configuration directory.")
	errNoAgent = errors.New("The pod would have no network, because bulrush-agent is not running on this node. " +
		"Restore the agent's pod, or cordon the node.")
	errNoAnswer = errors.New("The pod would have no network, because bulrush-agent does not respond on this node. " +
		"Restart the agent's pod, or cordon the node.")
)

type config struct {
	// This file exists once the kernel has the agent's rules. It is in /run, which a boot empties.
	GateFile string `json:"gateFile"`
	// Kept as text, so that every field of every result version passes through unchanged.
	PrevResult *json.RawMessage `json:"prevResult"`
}

// The socket exists while only the pods that the agent knows have a network. It outlives the agent.
func (conf config) socket() string { return conf.GateFile + ".sock" }

// The agent compares this file's modification time with the time since which the gate should have been open.
func (conf config) refusalRecord() string { return conf.GateFile + ".refused" }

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

func (conf config) hasRules() bool {
	_, err := os.Stat(conf.GateFile)
	return err == nil
}

// admit returns why the pod with these CNI_ARGS must wait, or nil.
func (conf config) admit(cniArgs string) error {
	if !conf.hasRules() {
		return errClosed
	}
	if _, err := os.Lstat(conf.socket()); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	conn, err := net.Dial("unix", conf.socket())
	if err != nil {
		return errNoAgent
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(maxWait / 2))
	_, _ = fmt.Fprintln(conn, cniArgs)
	answer, err := io.ReadAll(conn)
	if err != nil || len(answer) == 0 {
		return errNoAnswer
	}
	if string(answer) != "ok" {
		return errors.New(string(answer))
	}
	return nil
}

func add(args *skel.CmdArgs) error {
	conf, err := begin(args)
	if err != nil {
		return err
	}
	if conf.PrevResult == nil {
		return types.NewError(types.ErrInvalidNetworkConfig, "bulrush-gate must be chained after another plugin", "no prevResult")
	}
	start := time.Now()
	for interval := minPollInterval; ; interval = min(2*interval, maxPollInterval) {
		reason := conf.admit(args.Args)
		if reason == nil {
			break
		}
		if time.Since(start) >= maxWait {
			return conf.refuse(reason)
		}
		time.Sleep(interval)
	}
	_ = os.Remove(conf.refusalRecord())
	_, err = os.Stdout.Write(*conf.PrevResult)
	return err
}

// refuse returns the error for the pod's event. It records a refusal that the agent cannot know of.
func (conf config) refuse(reason error) error {
	message := reason.Error()
	if reason == errClosed || reason == errNoAgent {
		_ = os.WriteFile(conf.refusalRecord(), nil, 0o644)
		message += fmt.Sprintf(" To start pods regardless, run as root on the node: %s open", os.Args[0])
		if conf.GateFile != defaultGateFile {
			message += " " + conf.GateFile
		}
	}
	return types.NewError(types.ErrTryAgainLater, message, "")
}

func del(args *skel.CmdArgs) error {
	_, err := begin(args)
	return err
}

// status does not ask the agent, because an outage of Typha must not make every Node unready.
func status(args *skel.CmdArgs) error {
	conf, err := begin(args)
	if err == nil && !conf.hasRules() {
		return types.NewError(errNotAvailable, errClosed.Error(), "")
	}
	return err
}

func main() {
	if len(os.Args) > 1 && os.Args[1] == "open" {
		os.Exit(runOpen(os.Args[2:]))
	}
	funcs := skel.CNIFuncs{Add: add, Del: del, Status: status}
	err := skel.PluginMainFuncsWithError(funcs, version.All, "CNI plugin bulrush-gate")
	// The gate has nothing to release, and a failed DEL would leave the pod terminating.
	if err != nil && os.Getenv("CNI_COMMAND") != "DEL" {
		_ = err.Print()
		os.Exit(1)
	}
}
