package cloudexec

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/pflag"
)

// Command is the exec plugin command of a kubeconfig.
type Command struct {
	// Name is the program's name or path.
	Name        string
	Arguments   []string
	Environment Environment
	// UntrustedSource is empty for a trusted kubeconfig. Otherwise it describes where the kubeconfig came from, for
	// error messages. An untrusted kubeconfig may not reference files or URLs, because that could send the agent's
	// files or keys to its author.
	UntrustedSource string
}

// SecretStoreSource is the Command.UntrustedSource of a kubeconfig from a secret store.
const SecretStoreSource = "a kubeconfig from a secret store"

// execPlugin describes a supported exec plugin.
type execPlugin struct {
	// usage is shown in errors about unsupported arguments.
	usage string
	// variables are the supported environment variables.
	variables map[string]valueKind
	// unsupportedPrefixes are the name prefixes of environment variables that would change the token but are not
	// supported. All other unsupported variables are ignored, because they do not affect the token.
	unsupportedPrefixes []string
	parse               func(Command, EnvLookup) (Request, error)
}

// valueKind classifies the value of an environment variable or argument as plain text, a file path or a URL. Untrusted
// kubeconfigs may use only plain text.
type valueKind int

const (
	plainValue valueKind = iota
	fileValue
	urlValue
)

var supportedPlugins = map[string]execPlugin{
	"aws":                    {"eks get-token --cluster-name NAME --region REGION", awsVariables, awsUnsupportedPrefixes, parseAWSCLI},
	"aws-iam-authenticator":  {"token -i NAME", awsVariables, awsUnsupportedPrefixes, parseAWSAuthenticator},
	"gke-gcloud-auth-plugin": {"no arguments", googleVariables, googleUnsupportedPrefixes, parseGKEPlugin},
	"kubelogin": {"get-token --login workloadidentity --server-id ID", azureVariables, azureUnsupportedPrefixes,
		parseKubelogin},
}

// commonVariables are the variables that every Go program reads.
var commonVariables = map[string]valueKind{
	"HOME": fileValue, "SSL_CERT_FILE": fileValue, "HTTP_PROXY": urlValue, "http_proxy": urlValue,
	"HTTPS_PROXY": plainValue, "https_proxy": plainValue, "NO_PROXY": plainValue, "no_proxy": plainValue,
}

// IsSupported reports whether the command is one of the supported exec plugins.
func (c Command) IsSupported() bool {
	_, ok := supportedPlugins[c.programName()]
	return ok
}

// programName returns the command name without its directory and ".exe" suffix.
func (c Command) programName() string { return filepath.Base(strings.TrimSuffix(c.Name, ".exe")) }

// Parse returns the token request that a supported command would make. process looks up the variables that the
// kubeconfig does not set. Pass nil if the agent's environment is unknown, as on a bridge. Parse then accepts a command
// that omits values which the environment could supply.
func (c Command) Parse(process EnvLookup) (Request, error) {
	name := c.programName()
	prog := supportedPlugins[name]
	err := c.validateEnv(prog)
	var request Request
	if err == nil {
		request, err = prog.parse(c, process)
	}
	if _, ok := errors.AsType[usageError](err); ok {
		return Request{}, &UnsupportedError{fmt.Sprintf("%s: %s; supported usage: %s", name, err, prog.usage)}
	}
	return request, err
}

// UnsupportedError reports an argument or variable that this package does not support or allow. The real exec plugin
// may support it.
type UnsupportedError struct{ reason string }

// Error implements error.
func (n *UnsupportedError) Error() string { return n.reason }

// usageError names an unsupported argument or variable. It never includes the value.
type usageError string

// Error implements error.
func (n usageError) Error() string { return string(n) }

// validateEnv rejects variables that are unsupported or not allowed.
func (c Command) validateEnv(prog execPlugin) error {
	for _, name := range slices.Sorted(maps.Keys(c.Environment)) {
		if c.Environment[name] == "" {
			continue
		}
		kind, supported := prog.variables[name]
		if !supported {
			kind, supported = commonVariables[name]
		}
		if !supported && slices.ContainsFunc(prog.unsupportedPrefixes,
			func(prefix string) bool { return strings.HasPrefix(name, prefix) }) {
			return usageError("variable " + name + " in exec.env is not supported")
		}
		if err := c.checkReferenceAllowed("variable "+name+" in exec.env", kind); err != nil {
			return err
		}
	}
	return nil
}

func (c Command) checkReferenceAllowed(what string, k valueKind) error {
	if c.UntrustedSource == "" || k == plainValue {
		return nil
	}
	return usageError(what + ": " + c.UntrustedSource + " cannot reference files or URLs")
}

// flagSet parses the command-line flags of an exec plugin, and records the valueKind of each flag.
type flagSet struct {
	*pflag.FlagSet
	valueKinds map[string]valueKind
}

func newFlagSet() flagSet {
	f := pflag.NewFlagSet("", pflag.ContinueOnError)
	f.SetOutput(io.Discard)
	f.Usage = func() {}
	return flagSet{f, map[string]valueKind{}}
}

// stringFlag defines a flag that takes a value.
func (a flagSet) stringFlag(name, short string, k valueKind) *string {
	a.valueKinds[name] = k
	return a.StringP(name, short, "", "")
}

// ignoreStringFlags defines string flags that do not affect the token.
func (a flagSet) ignoreStringFlags(names ...string) {
	for _, name := range names {
		a.String(name, "", "")
	}
}

// ignoreBoolFlags defines boolean flags that do not affect the token.
func (a flagSet) ignoreBoolFlags(names ...string) {
	for _, name := range names {
		a.Bool(name, false, "")
	}
}

// defineMustBeFalseFlag defines a boolean flag that must be false.
func (a flagSet) defineMustBeFalseFlag(name string) { a.BoolFunc(name, "", requireFalse) }

func requireFalse(text string) error {
	if on, err := strconv.ParseBool(text); err != nil || on {
		return errors.New("only false is supported")
	}
	return nil
}

// parseCommand parses the arguments of c, and requires exactly the listed positional arguments. It replaces pflag's
// errors, because they quote argument values, which may be secrets.
func (a flagSet) parseCommand(c Command, positional ...string) error {
	var (
		unknown   *pflag.NotExistError
		valueless *pflag.ValueRequiredError
		invalid   *pflag.InvalidValueError
	)
	switch err := a.Parse(c.Arguments); {
	case errors.As(err, &unknown):
		return usageError("argument " + flagDisplayName(unknown.GetSpecifiedName(), unknown.GetSpecifiedShortnames()) +
			" is not supported")
	case errors.As(err, &valueless):
		return usageError("argument " + flagDisplayName(valueless.GetSpecifiedName(),
			valueless.GetSpecifiedShortnames()) +
			" requires a value")
	case errors.As(err, &invalid):
		return usageError("argument --" + invalid.GetFlag().Name + " has an unsupported value")
	case err != nil, !slices.Equal(a.Args(), positional):
		return usageError("these arguments are not supported")
	}
	var err error
	a.Visit(func(f *pflag.Flag) {
		err = errors.Join(err, c.checkReferenceAllowed("argument --"+f.Name, a.valueKinds[f.Name]))
	})
	return err
}

// flagDisplayName returns a flag's name with one leading dash for a short flag, and two for a long flag. group is the
// combined shorthand argument that pflag reports, and is non-empty only for a short flag. The result never includes
// group, which may contain the flag's value.
func flagDisplayName(name, group string) string {
	if group != "" {
		return "-" + name
	}
	return "--" + name
}
