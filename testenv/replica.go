package testenv

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/testenv/internal/process"
)

// AddReplica starts another Clouddriver and its bridge at the same time, as a new pod does, and returns their index.
// Both have the settings of the first replica, with their own names, ports and files. AddReplica does not wait until
// they are ready, and must not be called concurrently with other methods.
func (e *Env) AddReplica(ctx context.Context) (int, error) {
	n := len(e.Bridges)
	if n == 0 || n != len(e.Clouddrivers) {
		return 0, errors.New("this environment does not have one bridge for each Clouddriver")
	}
	logPath := func(name string) string { return filepath.Join(e.dir, "logs", name+".log") }
	bridgeName, clouddriverName := processName("bridge", n), processName("clouddriver", n)
	b, err := newBridgeComponent(bridgeName, filepath.Join(e.dir, bridgeName), logPath(bridgeName), nil)
	if err != nil {
		return 0, err
	}
	port, err := freePort()
	if err != nil {
		return 0, err
	}
	first, bridge := e.Bridges[0], b.info()
	clouddriver := Clouddriver{URL: "http://" + loopback(port), Version: e.Clouddriver.Version,
		Log: logPath(clouddriverName)}
	pairs := []string{processName("bridge", 0), bridgeName, e.Clouddriver.Log, clouddriver.Log,
		filepath.Join(e.dir, "clouddriver"), filepath.Join(e.dir, clouddriverName)}
	for from, to := range map[string]string{first.Admin: bridge.Admin, first.Agents: bridge.Agents,
		first.Plugin: bridge.Plugin, first.Metrics: bridge.Metrics, e.Clouddriver.URL: clouddriver.URL} {
		pairs = append(pairs, ":"+portOf(from), ":"+portOf(to), "port: "+portOf(from), "port: "+portOf(to))
	}
	rename := strings.NewReplacer(pairs...)
	if bridge.PID, err = e.startCopy("bridge", n, rename, "fairlead-bridge.yml"); err != nil {
		return 0, err
	}
	if clouddriver.PID, err = e.startCopy("clouddriver", n, rename, "config/clouddriver.yml", "java.args"); err != nil {
		return 0, err
	}
	return n, e.update(ctx, func(env *Env) {
		env.Bridges, env.Clouddrivers = append(env.Bridges, bridge), append(env.Clouddrivers, clouddriver)
		env.Clouddriver = &env.Clouddrivers[0]
	})
}

// portOf returns the port of a URL or of HOST:PORT.
func portOf(address string) string {
	port, _, _ := strings.Cut(address[strings.LastIndex(address, ":")+1:], "/")
	return port
}

// startCopy starts component n as a copy of component 0, and returns its PID. It applies rename to the command and to
// the given files.
func (e *Env) startCopy(component string, n int, rename *strings.Replacer, files ...string) (int, error) {
	first, err := e.findProcess(component, 0)
	if err != nil {
		return 0, err
	}
	spec := process.Spec{Name: processName(component, n), Args: slices.Clone(first.Args), Env: first.Env,
		Dir: rename.Replace(first.Dir), Log: rename.Replace(first.Log), Health: rename.Replace(first.Health),
		DiesWithParent: e.diesWithParent}
	for i := 1; i < len(spec.Args); i++ {
		spec.Args[i] = rename.Replace(spec.Args[i])
	}
	source := filepath.Join(e.dir, first.Name)
	if err := filepath.WalkDir(source, func(path string, entry os.DirEntry, err error) error {
		if err != nil {
			return err
		}
		name := strings.TrimPrefix(path, source+"/")
		if entry.IsDir() {
			if err := os.Mkdir(rename.Replace(path), 0o700); err != nil || name != "tmp" && name != "plugin-state" {
				return err
			}
			return filepath.SkipDir // A new pod has empty volumes.
		}
		content, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		if slices.Contains(files, name) {
			content = []byte(rename.Replace(string(content)))
		}
		return os.WriteFile(rename.Replace(path), content, 0o600)
	}); err != nil {
		return 0, err
	}
	p, err := e.table.Start(spec)
	if err != nil {
		return 0, err
	}
	return p.PID, nil
}

// AwaitExit waits until a component has exited.
func (e *Env) AwaitExit(ctx context.Context, component string, n int) error {
	p, err := e.findProcess(component, n)
	if err != nil {
		return err
	}
	return p.Wait(ctx)
}
