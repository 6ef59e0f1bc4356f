package testenv

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/fairlead/fairlead/testenv/internal/build"
	"github.com/fairlead/fairlead/testenv/internal/process"
	"github.com/fairlead/fairlead/testenv/testdb"
	"go.yaml.in/yaml/v3"
)

// stockAccount is an account of Clouddriver's built-in Kubernetes provider.
type stockAccount struct {
	name, kubeconfig, kubectl string
	// namespace, if set, is the only namespace of the account. Clouddriver runs kubectl for each one that it caches.
	namespace   string
	permissions Permissions
}

// clouddriverComponent holds the settings that a Clouddriver is started with.
type clouddriverComponent struct {
	index    int
	name     string
	dir, log string
	port     int
	// closedPort is a reserved port on which nothing listens. It is the address of the services that do not run.
	closedPort    int
	database      *testdb.Config
	stockAccounts []stockAccount
	// fiat and front50 are nil unless authorization is enabled.
	fiat, front50 *Service
	// orca is nil unless the environment runs Orca.
	orca *Service
	// redisPort is the port of the Redis server that replaces the database, or 0.
	redisPort int
	// pluginJar is empty if Clouddriver runs without the plugin. bridgeURL and secretFile identify the bridge's plugin
	// endpoint.
	pluginJar, bridgeURL, secretFile string
	java                             build.ServiceJava
	distribution                     *build.Clouddriver
	// classArchive is an optional class data archive that speeds up the start.
	classArchive string
	// configure, if set, makes the final changes to the configuration.
	configure func(config map[string]any)
	// javaArguments are additional JVM arguments that override the defaults.
	javaArguments []string
	// pod, if set, simulates a pod with a service account.
	pod *podSimulator
	// listening is set once Clouddriver has created its tables and responds on its port.
	listening *future[struct{}]
}

func (c *clouddriverComponent) file(elements ...string) string {
	return filepath.Join(append([]string{c.dir}, elements...)...)
}

func (c *clouddriverComponent) url() string { return "http://" + loopback(c.port) }

// checkListening returns an error until Clouddriver responds with any HTTP status.
func (c *clouddriverComponent) checkListening(ctx context.Context) error {
	err := (&REST{URL: c.url()}).Get(ctx, "/health", nil)
	var status *StatusError
	if errors.As(err, &status) {
		return nil
	}
	return err
}

// config returns what an installation adds to Clouddriver's defaults: the Kubernetes provider and SQL storage.
func (c *clouddriverComponent) config() map[string]any {
	pool := func() map[string]any {
		return connectionPool(c.database, testdb.DatabaseName, testdb.ClouddriverUser, c.distribution.Generation)
	}
	defaultPool := pool()
	defaultPool["default"] = true
	pools := map[string]any{"default": defaultPool, "tasks": pool()}
	accounts := []any{}
	for _, account := range c.stockAccounts {
		settings := account.permissions.applyTo(map[string]any{
			"name": account.name, "kubeconfigFile": account.kubeconfig, "kubectlExecutable": account.kubectl,
			// Both settings cost kubectl calls at startup and are useless here: the account has all permissions, and
			// there is no metrics server.
			"checkPermissionsOnStartup": false, "metrics": false,
		})
		if account.namespace != "" {
			settings["namespaces"] = []string{account.namespace}
		}
		accounts = append(accounts, settings)
	}
	disabled := map[string]any{"enabled": false}
	config := map[string]any{
		"server": map[string]any{"address": "127.0.0.1", "port": c.port},
		// Spring's search for aspects on each bean takes a sixth of the startup time, and no aspect concerns
		// Kubernetes.
		"spring": map[string]any{"application": map[string]any{"name": "clouddriver"},
			"aop": map[string]any{"auto": false}},
		"kubernetes": map[string]any{"enabled": true, "accounts": accounts},
		"sql": map[string]any{
			"enabled":         true,
			"taskRepository":  map[string]any{"enabled": true},
			"cache":           map[string]any{"enabled": true, "readBatchSize": 500, "writeBatchSize": 300},
			"scheduler":       map[string]any{"enabled": true},
			"connectionPools": pools,
			"migration":       pool(),
		},
		"redis": map[string]any{"enabled": false, "cache": disabled, "scheduler": disabled, "taskRepository": disabled},
		// Clouddriver does not start without these addresses, even if neither service exists.
		"services": map[string]any{
			"fiat":    map[string]any{"baseUrl": "http://" + loopback(c.closedPort)},
			"front50": map[string]any{"baseUrl": "http://" + loopback(c.closedPort)},
		},
	}
	if c.fiat != nil {
		config["services"] = map[string]any{"fiat": c.fiat.endpoint(), "front50": c.front50.endpoint()}
		// Authorization checks use Spring's proxies, which must be created as in production.
		delete(config["spring"].(map[string]any), "aop")
		if c.redisPort == 0 {
			pools["accounts"] = pool()
			config["account"] = map[string]any{"storage": map[string]any{"enabled": true,
				"kubernetes": map[string]any{"enabled": true}}}
			config["credentials"] = map[string]any{"poller": map[string]any{"enabled": true,
				"types": map[string]any{"kubernetes": map[string]any{"reloadFrequencyMs": 1000}}}}
		}
	}
	if c.orca != nil {
		config["services"].(map[string]any)["orca"] = c.orca.endpoint()
	}
	extensibility := map[string]any{"plugins-root-path": c.file("plugins"), "enable-default-repositories": false}
	if c.pluginJar != "" {
		extensibility["plugins"] = map[string]any{"Fairlead.Bridge": map[string]any{
			"enabled": true,
			"config": map[string]any{"bridge": c.bridgeURL, "secretFile": c.secretFile,
				"stateDir": c.file("plugin-state")},
		}}
	}
	config["spinnaker"] = map[string]any{"extensibility": extensibility}
	return config
}

// arguments returns the JVM arguments in @file format, one per line.
func (c *clouddriverComponent) arguments() string {
	arguments := []string{
		"-Xmx768m", "-XX:+UseSerialGC",
		// The optimizing compiler only pays off after minutes of load. Disabling it cuts the startup time by a third.
		"-XX:TieredStopAtLevel=1",
		withoutLiquibaseAnalytics,
		// The AWS libraries would otherwise look for the metadata service of an EC2 instance.
		"-Dcom.amazonaws.sdk.disableEc2Metadata=true", "-Daws.disableEc2Metadata=true",
		"-XX:-UsePerfData", // avoids a file in /tmp
		"-Djava.io.tmpdir=" + c.file("tmp"),
		// Clouddriver also reads the working directory and ~/.spinnaker; both are empty.
		"-Dspring.config.additional-location=file:" + c.file("config") + "/",
	}
	if c.java.TargetsJava11() {
		for _, name := range []string{"java.lang", "java.lang.invoke", "java.util", "java.util.concurrent", "sun.net"} {
			arguments = append(arguments, "--add-opens=java.base/"+name+"=ALL-UNNAMED")
		}
	}
	if c.classArchive != "" {
		arguments = append(arguments, "-XX:SharedArchiveFile="+c.classArchive)
	}
	arguments = append(arguments, c.javaArguments...)
	arguments = append(arguments, "-cp", c.distribution.ClassPath, c.distribution.Main)
	return javaArgumentFile(arguments)
}

// javaArgumentFile returns the content of an @file that passes arguments to Java.
func javaArgumentFile(arguments []string) string {
	var lines strings.Builder
	for _, argument := range arguments {
		_, _ = fmt.Fprintf(&lines, "\"%s\"\n", strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace(argument))
	}
	return lines.String()
}

// install writes Clouddriver's files and returns its process spec.
func (c *clouddriverComponent) install() (process.Spec, error) {
	for _, directory := range []string{"config", "plugins", "plugin-state", "tmp", "work"} {
		if err := os.MkdirAll(c.file(directory), 0o700); err != nil {
			return process.Spec{}, err
		}
	}
	settings := c.config()
	if c.redisPort != 0 {
		if err := c.useRedis(settings); err != nil {
			return process.Spec{}, err
		}
	}
	if c.configure != nil {
		c.configure(settings)
	}
	config, err := yaml.Marshal(settings)
	if err != nil {
		return process.Spec{}, err
	}
	for path, content := range map[string][]byte{
		c.file("config", "clouddriver.yml"): config,
		c.file("java.args"):                 []byte(c.arguments()),
	} {
		if err := os.WriteFile(path, content, 0o600); err != nil {
			return process.Spec{}, err
		}
	}
	if c.pluginJar != "" {
		jar, err := os.ReadFile(c.pluginJar)
		if err != nil {
			return process.Spec{}, err
		}
		if err := os.WriteFile(c.file("plugins", "fairlead-clouddriver-plugin.jar"), jar, 0o644); err != nil {
			return process.Spec{}, err
		}
	}
	spec := process.Spec{
		Name: c.name, Dir: c.file("work"), Log: c.log,
		Args: []string{c.java.Program, "@" + c.file("java.args")},
		// Clouddriver serves requests about ten seconds before /health reports UP.
		Health: c.url() + "/credentials",
	}
	if c.pod != nil {
		return c.pod.wrap(spec)
	}
	return spec, nil
}
