package operations

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"time"

	"connectrpc.com/connect"
	"go.yaml.in/yaml/v3"

	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	"github.com/fairlead/fairlead/testenv"
)

// startFleet starts additional agents for the same cluster, each with one account, and waits until all are ready.
// stopAll stops them.
func (b *bench) startFleet(ctx context.Context, dir string) (accounts []string, stopAll func(), err error) {
	var stops []func()
	stopAll = func() {
		for _, stop := range stops {
			stop()
		}
	}
	client, err := b.env.Bridges[0].AdminClient()
	if err != nil {
		return nil, stopAll, err
	}
	token, err := client.CreateToken(ctx, connect.NewRequest(&adminv1.CreateTokenRequest{
		Accounts:    []string{"fleet-*"},
		TtlSeconds:  3600,
		Description: "bench",
	}))
	if err != nil {
		return nil, stopAll, err
	}
	content, err := os.ReadFile(b.env.Agents[0].Config)
	if err != nil {
		return nil, stopAll, err
	}
	program, err := os.Readlink(fmt.Sprintf("/proc/%d/exe", b.env.Agents[0].PID))
	if err != nil {
		return nil, stopAll, err
	}
	ports, err := freePorts(b.agents)
	if err != nil {
		return nil, stopAll, err
	}
	for i := range b.agents {
		account := fmt.Sprintf("fleet-%02d", i)
		stop, pid, err := startAgent(filepath.Join(dir, account), program, account, ports[i], content,
			token.Msg.GetToken())
		if err != nil {
			return nil, stopAll, err
		}
		stops, accounts, b.fleetPIDs = append(stops, stop), append(accounts, account), append(b.fleetPIDs, pid)
	}
	c, err := b.newCaller()
	if err != nil {
		return nil, stopAll, err
	}
	for _, account := range accounts {
		waitCtx, cancel := context.WithTimeout(ctx, 3*time.Minute)
		err := testenv.Wait(waitCtx, func(ctx context.Context) error { return c.warmUp(ctx, account) })
		cancel()
		if err != nil {
			return nil, stopAll, err
		}
	}
	return accounts, stopAll, nil
}

// freePorts returns n distinct free ports.
func freePorts(n int) (ports []int, err error) {
	for range n {
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			return nil, err
		}
		defer func() { _ = listener.Close() }()
		ports = append(ports, listener.Addr().(*net.TCPAddr).Port)
	}
	return ports, nil
}

// startAgent starts an agent with the template configuration, but with its own account and ports.
func startAgent(dir, program, account string, port int, template []byte, token string) (stop func(), pid int,
	err error) {
	if err := os.Mkdir(dir, 0o700); err != nil {
		return nil, 0, err
	}
	config := map[string]any{}
	if err := yaml.Unmarshal(template, &config); err != nil {
		return nil, 0, err
	}
	k := config["kubernetes"].(map[string]any)
	first := k["accounts"].([]any)[0].(map[string]any)
	first["name"] = account
	k["accounts"] = []any{first}
	config["clouddriver"].(map[string]any)["auth"] = map[string]any{"tokenFile": filepath.Join(dir, "token")}
	config["prometheus"] = map[string]any{"enabled": false}
	config["server"].(map[string]any)["port"] = port
	text, err := yaml.Marshal(config)
	if err != nil {
		return nil, 0, err
	}
	for name, content := range map[string][]byte{"armory-agent.yml": text, "token": []byte(token)} {
		if err := os.WriteFile(filepath.Join(dir, name), content, 0o600); err != nil {
			return nil, 0, err
		}
	}
	log, err := os.Create(filepath.Join(dir, "log"))
	if err != nil {
		return nil, 0, err
	}
	defer func() { _ = log.Close() }()
	cmd := exec.Command(program, "--config", filepath.Join(dir, "armory-agent.yml"))
	cmd.Dir, cmd.Stdout, cmd.Stderr = dir, log, log
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := cmd.Start(); err != nil {
		return nil, 0, err
	}
	return func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait() // an error is expected after Kill
	}, cmd.Process.Pid, nil
}
