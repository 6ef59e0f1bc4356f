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

// Command is what a kubeconfig would have started.
type Command struct {
	// Name may be a path.
	Name        string
	Arguments   []string
	Environment Environment
	// Confined says which kubeconfig it is, if whoever wrote it may name no files and no addresses: they could have the
	// agent's files, or its keys, sent to themselves. "": it may.
	UntrustedSource string
}

// Secret is what a kubeconfig is called that is a secret somewhere, for Command.Confined.
const SecretStoreSource = "a kubeconfig from a secret store"

// program is one of those that are known.
type program struct {
	// usual is what is said to somebody whose arguments are not understood.
	usage string
	// variables that are understood.
	variables map[string]valueKind
	// refused are beginnings of variables that would make another token, and are not understood. What is in neither
	// list makes no difference to the token.
	unsupportedPrefixes []string
	parse               func(Command, EnvLookup) (Request, error)
}

// kind is what a variable or an argument names.
type valueKind int

const (
	plainValue valueKind = iota
	fileValue
	urlValue
)

var programs = map[string]program{
	"aws":                    {"eks get-token --cluster-name NAME --region REGION", awsVariables, awsUnsupportedPrefixes, parseAWSCLI},
	"aws-iam-authenticator":  {"token -i NAME", awsVariables, awsUnsupportedPrefixes, parseAWSAuthenticator},
	"gke-gcloud-auth-plugin": {"no arguments", googleVariables, googleUnsupportedPrefixes, parseGKEPlugin},
	"kubelogin": {"get-token --login workloadidentity --server-id ID", azureVariables, azureUnsupportedPrefixes,
		parseKubelogin},
}

// everywhere are the variables that Go's programs read, whichever they are.
var commonVariables = map[string]valueKind{
	"HOME": fileValue, "SSL_CERT_FILE": fileValue, "HTTP_PROXY": urlValue, "http_proxy": urlValue,
	"HTTPS_PROXY": plainValue, "https_proxy": plainValue, "NO_PROXY": plainValue, "no_proxy": plainValue,
}

// Known tells whether the command is one of those that are known.
func (c Command) IsSupported() bool {
	_, ok := programs[c.programName()]
	return ok
}

// program is the command's name without its place.
func (c Command) programName() string { return filepath.Base(strings.TrimSuffix(c.Name, ".exe")) }

// Read returns what a command that is known would ask for. process has the variables that are not the kubeconfig's;
// nil: nobody knows them here, and what they may say is not missed.
func (c Command) Parse(process EnvLookup) (Request, error) {
	name := c.programName()
	prog := programs[name]
	err := c.validateEnv(prog)
	var request Request
	if err == nil {
		request, err = prog.parse(c, process)
	}
	var usageErr usageError
	if errors.As(err, &usageErr) {
		return Request{}, &UnsupportedError{fmt.Sprintf("%s: %s; supported usage: %s", name, err, prog.usage)}
	}
	return request, err
}

// NotUnderstood says what of a command is not understood, or not allowed. The program itself may understand it.
type UnsupportedError struct{ reason string }

// Error implements error.
func (n *UnsupportedError) Error() string { return n.reason }

// notUnderstood says which argument or variable is not. It never has a value.
type usageError string

// Error implements error.
func (n usageError) Error() string { return string(n) }

// check refuses variables that are not understood, or not allowed.
func (c Command) validateEnv(prog program) error {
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
		if err := c.checkAllowed("variable "+name+" in exec.env", kind); err != nil {
			return err
		}
	}
	return nil
}

func (c Command) checkAllowed(what string, k valueKind) error {
	if c.UntrustedSource == "" || k == plainValue {
		return nil
	}
	return usageError(what + ": " + c.UntrustedSource + " cannot reference files or URLs")
}

// arguments are a program's, as it defines them itself.
type flagSet struct {
	*pflag.FlagSet
	kinds map[string]valueKind
}

func newFlagSet() flagSet {
	f := pflag.NewFlagSet("", pflag.ContinueOnError)
	f.SetOutput(io.Discard)
	f.Usage = func() {}
	return flagSet{f, map[string]valueKind{}}
}

// text defines an argument with a value.
func (a flagSet) stringFlag(name, short string, k valueKind) *string {
	a.kinds[name] = k
	return a.StringP(name, short, "", "")
}

// idle defines arguments that make no difference to the token.
func (a flagSet) ignoreStrings(names ...string) {
	for _, name := range names {
		a.String(name, "", "")
	}
}

// idleSwitches are idle, and have no value.
func (a flagSet) ignoreBools(names ...string) {
	for _, name := range names {
		a.Bool(name, false, "")
	}
}

// off defines a switch that may only be off.
func (a flagSet) falseOnlyFlag(name string) { a.BoolFunc(name, "", requireFalse) }

func requireFalse(text string) error {
	if on, err := strconv.ParseBool(text); err != nil || on {
		return errors.New("only false is supported")
	}
	return nil
}

// read sorts a command's arguments. rest are those that have to be there beside flags. The parser's own errors quote
// values.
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
	a.Visit(func(f *pflag.Flag) { err = errors.Join(err, c.checkAllowed("argument --"+f.Name, a.kinds[f.Name])) })
	return err
}

// dashed names an argument. group is what a short one stands in, with what may be its value.
func flagDisplayName(name, group string) string {
	if group != "" {
		return "-" + name
	}
	return "--" + name
}
