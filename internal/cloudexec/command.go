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
	Confined string
}

// Secret is what a kubeconfig is called that is a secret somewhere, for Command.Confined.
const Secret = "a kubeconfig from a secret store"

// program is one of those that are known.
type program struct {
	// usual is what is said to somebody whose arguments are not understood.
	usual string
	// variables that are understood.
	variables map[string]kind
	// refused are beginnings of variables that would make another token, and are not understood. What is in neither
	// list makes no difference to the token.
	refused []string
	read    func(Command, Process) (Request, error)
}

// kind is what a variable or an argument names.
type kind int

const (
	value kind = iota
	file
	address
)

var programs = map[string]program{
	"aws":                    {"eks get-token --cluster-name NAME --region REGION", awsVariables, awsRefused, awsCLI},
	"aws-iam-authenticator":  {"token -i NAME", awsVariables, awsRefused, awsAuthenticator},
	"gke-gcloud-auth-plugin": {"no arguments", googleVariables, googleRefused, gke},
	"kubelogin": {"get-token --login workloadidentity --server-id ID", azureVariables, azureRefused,
		kubelogin},
}

// everywhere are the variables that Go's programs read, whichever they are.
var everywhere = map[string]kind{
	"HOME": file, "SSL_CERT_FILE": file, "HTTP_PROXY": address, "http_proxy": address,
	"HTTPS_PROXY": value, "https_proxy": value, "NO_PROXY": value, "no_proxy": value,
}

// Known tells whether the command is one of those that are known.
func (c Command) Known() bool {
	_, known := programs[c.program()]
	return known
}

// program is the command's name without its place.
func (c Command) program() string { return filepath.Base(strings.TrimSuffix(c.Name, ".exe")) }

// Read returns what a command that is known would ask for. process has the variables that are not the kubeconfig's;
// nil: nobody knows them here, and what they may say is not missed.
func (c Command) Read(process Process) (Request, error) {
	name := c.program()
	known := programs[name]
	err := c.check(known)
	var asked Request
	if err == nil {
		asked, err = known.read(c, process)
	}
	var misread notUnderstood
	if errors.As(err, &misread) {
		return Request{}, &NotUnderstood{fmt.Sprintf("%s: %s; supported usage: %s", name, err, known.usual)}
	}
	return asked, err
}

// NotUnderstood says what of a command is not understood, or not allowed. The program itself may understand it.
type NotUnderstood struct{ reason string }

// Error implements error.
func (n *NotUnderstood) Error() string { return n.reason }

// notUnderstood says which argument or variable is not. It never has a value.
type notUnderstood string

// Error implements error.
func (n notUnderstood) Error() string { return string(n) }

// check refuses variables that are not understood, or not allowed.
func (c Command) check(known program) error {
	for _, name := range slices.Sorted(maps.Keys(c.Environment)) {
		if c.Environment[name] == "" {
			continue
		}
		kind, understood := known.variables[name]
		if !understood {
			kind, understood = everywhere[name]
		}
		if !understood && slices.ContainsFunc(known.refused,
			func(start string) bool { return strings.HasPrefix(name, start) }) {
			return notUnderstood("variable " + name + " in exec.env is not supported")
		}
		if err := c.confine("variable "+name+" in exec.env", kind); err != nil {
			return err
		}
	}
	return nil
}

func (c Command) confine(what string, k kind) error {
	if c.Confined == "" || k == value {
		return nil
	}
	return notUnderstood(what + ": " + c.Confined + " cannot reference files or URLs")
}

// arguments are a program's, as it defines them itself.
type arguments struct {
	*pflag.FlagSet
	kinds map[string]kind
}

func newArguments() arguments {
	f := pflag.NewFlagSet("", pflag.ContinueOnError)
	f.SetOutput(io.Discard)
	f.Usage = func() {}
	return arguments{f, map[string]kind{}}
}

// text defines an argument with a value.
func (a arguments) text(name, short string, k kind) *string {
	a.kinds[name] = k
	return a.StringP(name, short, "", "")
}

// idle defines arguments that make no difference to the token.
func (a arguments) idle(names ...string) {
	for _, name := range names {
		a.String(name, "", "")
	}
}

// idleSwitches are idle, and have no value.
func (a arguments) idleSwitches(names ...string) {
	for _, name := range names {
		a.Bool(name, false, "")
	}
}

// off defines a switch that may only be off.
func (a arguments) off(name string) { a.BoolFunc(name, "", onlyOff) }

func onlyOff(given string) error {
	if on, err := strconv.ParseBool(given); err != nil || on {
		return errors.New("only false is supported")
	}
	return nil
}

// read sorts a command's arguments. rest are those that have to be there beside flags. The parser's own errors quote
// values.
func (a arguments) read(c Command, rest ...string) error {
	var (
		unknown   *pflag.NotExistError
		valueless *pflag.ValueRequiredError
		invalid   *pflag.InvalidValueError
	)
	switch err := a.Parse(c.Arguments); {
	case errors.As(err, &unknown):
		return notUnderstood("argument " + dashed(unknown.GetSpecifiedName(), unknown.GetSpecifiedShortnames()) +
			" is not supported")
	case errors.As(err, &valueless):
		return notUnderstood("argument " + dashed(valueless.GetSpecifiedName(), valueless.GetSpecifiedShortnames()) +
			" requires a value")
	case errors.As(err, &invalid):
		return notUnderstood("argument --" + invalid.GetFlag().Name + " has an unsupported value")
	case err != nil, !slices.Equal(a.Args(), rest):
		return notUnderstood("these arguments are not supported")
	}
	var err error
	a.Visit(func(f *pflag.Flag) { err = errors.Join(err, c.confine("argument --"+f.Name, a.kinds[f.Name])) })
	return err
}

// dashed names an argument. group is what a short one stands in, with what may be its value.
func dashed(name, group string) string {
	if group != "" {
		return "-" + name
	}
	return "--" + name
}
