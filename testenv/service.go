package testenv

import (
	"context"
	"net/http"
	"os"
	"path/filepath"
	"slices"

	"github.com/fairlead/fairlead/testenv/internal/build"
	"github.com/fairlead/fairlead/testenv/internal/process"
	"go.yaml.in/yaml/v3"
)

// withoutLiquibaseAnalytics keeps a service from contacting an outside host when it migrates its database.
const withoutLiquibaseAnalytics = "-Dliquibase.analytics.enabled=false"

// Service describes a running Spinnaker service other than Clouddriver. URL is the base of its REST API.
type Service struct {
	URL     string `json:"url"`
	Version string `json:"version"`
	PID     int    `json:"pid"`
	Log     string `json:"log"`

	// These fields are set only in the process that started the environment.
	name         string
	port         int
	distribution *build.Distribution
}

// REST returns a client that calls the service as user.
func (s *Service) REST(user string) *REST { return newUserClient(s.URL, user) }

func newUserClient(url, user string) *REST {
	return &REST{URL: url, Header: http.Header{"X-Spinnaker-User": {user}}}
}

// serviceNames returns the component names of all services.
func serviceNames() []string { return []string{"fiat", "front50", "orca", "gate"} }

// service returns the service with a component name, or nil if the environment has none.
func (e *Env) service(name string) *Service {
	return map[string]*Service{"fiat": e.Fiat, "front50": e.Front50, "orca": e.Orca, "gate": e.Gate}[name]
}

// endpoint returns the settings with which other services reach s. If s is nil, the settings disable the service.
func (s *Service) endpoint() map[string]any {
	if s == nil {
		return disabledEndpoint()
	}
	return map[string]any{"enabled": true, "baseUrl": s.URL}
}

// disabledEndpoint returns the settings of a disabled service, which must have an address. Nothing listens on port 1.
func disabledEndpoint() map[string]any {
	return map[string]any{"enabled": false, "baseUrl": "http://" + loopback(1)}
}

// addServices locates the requested services and allocates their ports.
func (u *launcher) addServices(ctx context.Context) (err error) {
	if u.options.Deck {
		err = u.addDeck(ctx)
	}
	add := func(name string, requested bool) *Service {
		if !requested || err != nil {
			return nil
		}
		s := &Service{name: name, Log: u.logPath(name)}
		if s.distribution, err = u.cache.Service(ctx, name); err != nil {
			return nil
		}
		s.port, err = freePort()
		s.URL, s.Version = "http://"+loopback(s.port), s.distribution.Version
		return s
	}
	u.env.Fiat, u.env.Front50 = add("fiat", u.options.Fiat), add("front50", u.options.Fiat || u.options.Deck)
	u.env.Orca, u.env.Gate = add("orca", u.options.Orca), add("gate", u.options.Gate)
	return err
}

// startService starts a service on loopback, without remote plugin repositories, and waits until it is healthy.
func (u *launcher) startService(ctx context.Context, s *Service, settings map[string]any) error {
	u.progress.Update(s.name, "starting")
	java, err := u.cache.JavaFor(ctx, s.distribution.ClassPath, s.distribution.Main)
	if err != nil {
		return err
	}
	dir := u.file(s.name)
	settings["server"] = map[string]any{"address": "127.0.0.1", "port": s.port}
	settings["spinnaker"] = map[string]any{"extensibility": map[string]any{
		"plugins-root-path": filepath.Join(dir, "plugins"), "enable-default-repositories": false,
	}}
	if u.options.ConfigureService != nil {
		u.options.ConfigureService(s.name, settings)
	}
	spec, err := installService(s.name, dir, java.Program, s.distribution, settings,
		u.options.ServiceJavaArgs[s.name]...)
	if err != nil {
		return err
	}
	spec.Log, spec.Health = s.Log, s.URL+"/health"
	p, err := u.start(ctx, spec)
	if err != nil {
		return err
	}
	s.PID = p.PID
	if err := awaitHealthy(ctx, p); err != nil {
		return err
	}
	u.progress.Finish(s.name, "ready on %s", s.URL)
	return nil
}

// startServiceRedis starts the Redis server that Orca, Gate and Fiat share. Redis is a separate process, so running
// pipelines and permissions survive a restart of a service.
func (u *launcher) startServiceRedis(ctx context.Context) error {
	port, err := freePort()
	if err != nil {
		return err
	}
	u.redisURL = "redis://" + loopback(port)
	return u.startRedis(ctx, "redis", port)
}

// installService writes the files that a Spinnaker service reads to dir. It returns the service's process, without
// its log file and health check.
func installService(name, dir, java string, distribution *build.Distribution, settings map[string]any,
	javaArgs ...string) (process.Spec, error) {
	for _, directory := range []string{"config", "plugins", "tmp", "work"} {
		if err := os.MkdirAll(filepath.Join(dir, directory), 0o700); err != nil {
			return process.Spec{}, err
		}
	}
	config, err := yaml.Marshal(settings)
	if err != nil {
		return process.Spec{}, err
	}
	if err := os.WriteFile(filepath.Join(dir, "config", name+".yml"), config, 0o600); err != nil {
		return process.Spec{}, err
	}
	arguments := filepath.Join(dir, "java.args")
	err = os.WriteFile(arguments, []byte(javaArgumentFile(slices.Concat([]string{
		"-Xms256m", "-Xmx768m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-XX:-UsePerfData",
		withoutLiquibaseAnalytics,
		"-Djava.io.tmpdir=" + filepath.Join(dir, "tmp"),
		// The service also reads ~/.spinnaker, which must not be the user's.
		"-Duser.home=" + filepath.Join(dir, "work"),
		// The AWS SDKs on the class path must not query the instance metadata service.
		"-Dcom.amazonaws.sdk.disableEc2Metadata=true", "-Daws.disableEc2Metadata=true",
		"-Dspring.config.additional-location=file:" + filepath.Join(dir, "config") + "/",
	}, javaArgs, []string{"-cp", distribution.ClassPath, distribution.Main}))), 0o600)
	return process.Spec{Name: name, Dir: filepath.Join(dir, "work"), Args: []string{java, "@" + arguments}}, err
}
