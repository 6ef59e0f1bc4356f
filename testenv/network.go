package testenv

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"

	"github.com/fairlead/fairlead/testenv/faultnet"
	"github.com/fairlead/fairlead/testenv/internal/build"
	"github.com/fairlead/fairlead/testenv/internal/process"
)

// Network is a layer 4 load balancer between the agents and all bridges that can inject faults. See package faultnet.
type Network struct {
	// Address is the address that agents connect to. Control is the base URL of the fault injection API.
	Address string `json:"address"`
	Control string `json:"control"`
	PID     int    `json:"pid"`
	Log     string `json:"log"`
}

// NetworkState holds the traffic statistics of a Network.
type NetworkState struct {
	// Open is the number of open connections to each bridge, by HOST:PORT.
	Open map[string]int `json:"open"`
	// Accepted is the total number of connections. BytesUp and BytesDown count the bytes to and from the bridges.
	Accepted  int   `json:"accepted"`
	BytesUp   int64 `json:"up"`
	BytesDown int64 `json:"down"`
}

func newNetwork(log string) (*Network, error) {
	ports, err := freePorts(2)
	if err != nil {
		return nil, err
	}
	return &Network{Address: loopback(ports[0]), Control: "http://" + loopback(ports[1]), Log: log}, nil
}

// startNetwork starts the load balancer. It can start before the bridges, because it forwards only to those that accept
// connections.
func (u *launcher) startNetwork(ctx context.Context) error {
	const name = "network"
	u.progress.Update(name, "locating or building")
	program, err := u.cache.Go(ctx, build.Faultnet())
	if err != nil {
		return err
	}
	n := u.env.Network
	var targets []string
	for _, b := range u.env.Bridges {
		targets = append(targets, b.Agents)
	}
	p, err := u.start(ctx, process.Spec{
		Name:   name,
		Dir:    u.options.Dir,
		Log:    n.Log,
		Health: n.Control + "/state",
		Args: []string{program, "--listen", n.Address, "--control", strings.TrimPrefix(n.Control, "http://"),
			"--targets", strings.Join(targets, ",")},
	})
	if err != nil {
		return err
	}
	n.PID = p.PID
	if err := awaitHealthy(ctx, p); err != nil {
		return err
	}
	u.progress.Finish(name, "agents connect to %s", n.Address)
	u.networkReady.set(struct{}{})
	return nil
}

// SetNetwork injects the faults f between agents and bridges.
func (e *Env) SetNetwork(ctx context.Context, f faultnet.Faults) error {
	body, err := json.Marshal(f)
	if err != nil {
		return err
	}
	return e.callNetwork(ctx, http.MethodPut, "/faults", body, nil)
}

// ResetNetwork resets all connections between agents and bridges.
func (e *Env) ResetNetwork(ctx context.Context) error {
	return e.callNetwork(ctx, http.MethodPost, "/reset", nil, nil)
}

// NetworkState returns statistics of the traffic between agents and bridges.
func (e *Env) NetworkState(ctx context.Context) (state NetworkState, err error) {
	return state, e.callNetwork(ctx, http.MethodGet, "/state", nil, &state)
}

func (e *Env) callNetwork(ctx context.Context, method, path string, body []byte, out any) error {
	if e.Network == nil {
		return errors.New("this environment has no fault injection; start it with --network")
	}
	request, err := http.NewRequestWithContext(ctx, method, e.Network.Control+path, bytes.NewReader(body))
	if err != nil {
		return err
	}
	resp, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	defer func() { _ = resp.Body.Close() }()
	content, err := io.ReadAll(io.LimitReader(resp.Body, 1<<20))
	if err != nil {
		return err
	}
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("network: %s: %s", resp.Status, strings.TrimSpace(string(content)))
	}
	if out == nil {
		return nil
	}
	return json.Unmarshal(content, out)
}
