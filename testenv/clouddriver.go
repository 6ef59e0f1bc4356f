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
	"go.yaml.in/yaml/v3"
)

// stockAccount is an account that Clouddriver serves by itself.
type stockAccount struct {
	name, kubeconfig, kubectl string
}

// clouddriverPart is what a Clouddriver is started with.
type clouddriverComponent struct {
	index         int
	name          string
	dir, log      string
	port          int
	database      *database
	stockAccounts []stockAccount
	// jar is the plugin, bridge the base URL and secretFile the secret of its endpoint; without a jar there is no
	// plugin.
	pluginJar, bridgeURL, secretFile string
	java                             string
	distribution                     *build.Clouddriver
	// archive has its classes as Java loads them fast; may be empty.
	classArchive string
	// configure has the last word on the configuration; may be nil.
	configure func(config map[string]any)
	// javaArguments are further ones, which win over ours.
	javaArguments []string
	// pod is whose service account it has; nil: it runs in none.
	pod *podSimulator
	// answers: its database has all tables, and its port answers.
	listening *future[struct{}]
}

func (c *clouddriverComponent) file(elements ...string) string {
	return filepath.Join(append([]string{c.dir}, elements...)...)
}

func (c *clouddriverComponent) url() string { return "http://" + loopback(c.port) }

// answering is an error until Clouddriver answers at all.
func (c *clouddriverComponent) checkListening(ctx context.Context) error {
	err := (&REST{URL: c.url()}).Get(ctx, "/health", nil)
	var status *StatusError
	if errors.As(err, &status) {
		return nil
	}
	return err
}

// config is clouddriver.yml: the Kubernetes provider on SQL and as little else as Clouddriver starts with.
func (c *clouddriverComponent) config() map[string]any {
	pool := func(overrides map[string]any) map[string]any {
		settings := map[string]any{
			"jdbcUrl": "jdbc:mysql://" + loopback(c.database.port) + "/" + databaseName,
			"user":    clouddriverUser, "password": c.database.password,
		}
		if c.distribution.Generation == build.Jakarta && !isMySQL() {
			// Without it, the newer generation sends MariaDB statements that only MySQL knows: health says UP, but no
			// row is written.
			settings["dialect"] = "MARIADB"
		}
		for key, value := range overrides {
			settings[key] = value
		}
		return settings
	}
	accounts := []any{}
	for _, account := range c.stockAccounts {
		accounts = append(accounts, map[string]any{
			"name": account.name, "kubeconfigFile": account.kubeconfig, "kubectlExecutable": account.kubectl,
			// Both cost kubectl calls at the start and tell nothing here: the account may do everything, and there is
			// no metrics server.
			"checkPermissionsOnStartup": false, "metrics": false,
		})
	}
	disabled := map[string]any{"enabled": false}
	config := map[string]any{
		"server": map[string]any{"address": "127.0.0.1", "port": c.port},
		// None of the aspects that Spring would look for on each bean, for a sixth of the start, concerns Kubernetes.
		"spring": map[string]any{"application": map[string]any{"name": "clouddriver"},
			"aop": map[string]any{"auto": false}},
		"kubernetes": map[string]any{"enabled": true, "accounts": accounts},
		"sql": map[string]any{
			"enabled":        true,
			"taskRepository": map[string]any{"enabled": true},
			"cache":          map[string]any{"enabled": true, "readBatchSize": 500, "writeBatchSize": 300},
			"scheduler":      map[string]any{"enabled": true},
			"connectionPools": map[string]any{
				"default": pool(map[string]any{"default": true}),
				"tasks":   pool(nil),
			},
			"migration": pool(nil),
		},
		"redis": map[string]any{"enabled": false, "cache": disabled, "scheduler": disabled, "taskRepository": disabled},
		// Neither is there, but Clouddriver does not start without their addresses.
		"services": map[string]any{
			"fiat":    map[string]any{"baseUrl": "http://fiat.invalid"},
			"front50": map[string]any{"baseUrl": "http://front50.invalid"},
		},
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

// arguments are Java's, one a line, as its @file has them.
func (c *clouddriverComponent) arguments() string {
	arguments := []string{
		"-Xmx768m", "-XX:+UseSerialGC",
		// The optimising compiler pays off after minutes of load; without it the start takes a third less.
		"-XX:TieredStopAtLevel=1",
		"-XX:-UsePerfData", // a file in /tmp
		"-Djava.io.tmpdir=" + c.file("tmp"),
		// Clouddriver also reads the working directory and ~/.spinnaker; both are empty.
		"-Dspring.config.additional-location=file:" + c.file("config") + "/",
	}
	if c.distribution.TargetsJava11() {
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

// install writes everything that the process reads.
func (c *clouddriverComponent) install() (process.Spec, error) {
	for _, directory := range []string{"config", "plugins", "plugin-state", "tmp", "work"} {
		if err := os.MkdirAll(c.file(directory), 0o700); err != nil {
			return process.Spec{}, err
		}
	}
	settings := c.config()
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
		Args: []string{c.java, "@" + c.file("java.args")},
		// It serves some ten seconds before its /health says so.
		Health: c.url() + "/credentials",
	}
	if c.pod != nil {
		return c.pod.wrap(spec)
	}
	return spec, nil
}
