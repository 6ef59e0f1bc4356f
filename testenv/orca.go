package testenv

import (
	"context"
	"os"
	"path/filepath"

	"github.com/fairlead/fairlead/testenv/internal/build"
	"github.com/fairlead/fairlead/testenv/internal/process"
	"go.yaml.in/yaml/v3"
)

// Orca is Spinnaker's pipeline engine. URL is the base of its REST API.
type Orca struct {
	URL     string `json:"url"`
	Version string `json:"version"`
	PID     int    `json:"pid"`
	Log     string `json:"log"`
}

// orcaPart is an Orca with the Redis server and the fake Front50 that it depends on. Redis is a separate process, so
// running pipelines survive a restart of Orca.
type orcaPart struct {
	dir, log                     string
	port, redisPort, front50Port int
	clouddriverURL               string
	found                        *build.Orca
}

func newOrcaPart(dir, log, clouddriverURL string) (*orcaPart, error) {
	ports, err := freePorts(3)
	if err != nil {
		return nil, err
	}
	return &orcaPart{
		dir: dir, log: log, clouddriverURL: clouddriverURL,
		port: ports[0], redisPort: ports[1], front50Port: ports[2],
	}, nil
}

func (o *orcaPart) url() string { return "http://" + loopback(o.port) }

// config returns orca.yml. Polling intervals and timeouts keep their defaults, because tests depend on them.
func (o *orcaPart) config() map[string]any {
	// Orca requires the addresses of disabled services too.
	disabled := func(name string) map[string]any {
		return map[string]any{"enabled": false, "baseUrl": "http://" + name + ".invalid"}
	}
	clouddriver := map[string]any{"baseUrl": o.clouddriverURL}
	return map[string]any{
		"server":      map[string]any{"address": "127.0.0.1", "port": o.port},
		"redis":       map[string]any{"connection": "redis://" + loopback(o.redisPort)},
		"front50":     map[string]any{"enabled": true, "baseUrl": "http://" + loopback(o.front50Port)},
		"clouddriver": clouddriver,
		"echo":        disabled("echo"),
		"igor":        disabled("igor"),
		"bakery":      disabled("bakery"),
		"services":    map[string]any{"fiat": disabled("fiat")},
		"default": map[string]any{
			"bake": map[string]any{"account": "default"}, "securityGroups": []any{},
			"vpc": map[string]any{"securityGroups": []any{}},
		},
		"spinnaker": map[string]any{"extensibility": map[string]any{
			"plugins-root-path": filepath.Join(o.dir, "plugins"), "enable-default-repositories": false,
		}},
	}
}

// install writes the files that Orca reads and returns its process.
func (o *orcaPart) install(java string) (process.Spec, error) {
	for _, directory := range []string{"config", "plugins", "tmp", "work"} {
		if err := os.MkdirAll(filepath.Join(o.dir, directory), 0o700); err != nil {
			return process.Spec{}, err
		}
	}
	config, err := yaml.Marshal(o.config())
	if err != nil {
		return process.Spec{}, err
	}
	if err := os.WriteFile(filepath.Join(o.dir, "config", "orca.yml"), config, 0o600); err != nil {
		return process.Spec{}, err
	}
	arguments := filepath.Join(o.dir, "java.args")
	err = os.WriteFile(arguments, []byte(javaArgumentFile([]string{
		"-Xms256m", "-Xmx768m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-XX:-UsePerfData",
		"-Djava.io.tmpdir=" + filepath.Join(o.dir, "tmp"),
		// Orca also reads ~/.spinnaker, which must not be the user's.
		"-Duser.home=" + filepath.Join(o.dir, "work"),
		"-Dspring.config.additional-location=file:" + filepath.Join(o.dir, "config") + "/",
		"-cp", o.found.ClassPath, o.found.Main,
	})), 0o600)
	return process.Spec{
		Name: "orca", Dir: filepath.Join(o.dir, "work"), Log: o.log,
		Args: []string{java, "@" + arguments}, Health: o.url() + "/health",
	}, err
}

// startOrca starts Redis, the fake Front50 and Orca. Orca does not need Clouddriver until a pipeline runs.
func (u *up) startOrca(ctx context.Context) error {
	o := u.orca
	u.progress.Begin("orca", "starting Redis and the fake Front50")
	java, err := u.cache.Tool(ctx, build.Java())
	if err != nil {
		return err
	}
	orca, err := o.install(java)
	if err != nil {
		return err
	}
	redis, err := redisSpec(ctx, u.cache, o.dir, u.log("redis"), o.redisPort)
	if err != nil {
		return err
	}
	program, err := u.cache.Go(ctx, build.FakeFront50())
	if err != nil {
		return err
	}
	front50 := process.Spec{
		Name: "fake-front50", Dir: o.dir, Log: u.log("fake-front50"),
		Args:   []string{program, "--listen", loopback(o.front50Port)},
		Health: "http://" + loopback(o.front50Port) + "/health",
	}
	for _, spec := range []process.Spec{redis, front50, orca} {
		u.progress.Begin("orca", "starting %s", spec.Name)
		p, err := u.start(ctx, spec)
		if err != nil {
			return err
		}
		if err := awaitHealth(ctx, p); err != nil {
			return err
		}
		if spec.Name == orca.Name {
			u.env.Orca.PID = p.PID
		}
	}
	u.progress.Ready("orca", "ready on %s", o.url())
	return nil
}
