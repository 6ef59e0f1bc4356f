package kubectl

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/pflag"
)

// credentialFlags lists the flags that select a cluster or an identity. They are rejected, because the account's agent
// determines the cluster and the identity.
var credentialFlags = []string{
	"as", "as-group", "as-uid", "as-user-extra", "certificate-authority", "client-certificate", "client-key", "cluster",
	"context",
	"insecure-skip-tls-verify", "kubeconfig", "password", "server", "tls-server-name", "token", "user", "username",
}

// flags holds the flags of all supported verbs. Each verb registers the flags that it accepts.
type flags struct {
	flagSet *pflag.FlagSet

	namespace         string
	requestTimeout    string
	outputFormat      string
	filenames         []string
	labelSelector     string
	fieldSelector     string
	fieldManager      string
	serverSideApply   bool
	forceConflicts    bool
	ignoreNotFound    bool
	cascade           string
	gracePeriod       int64
	waitForDeletion   bool
	recordChangeCause bool
	logs              logsFlags
	replicas          int32
	currentReplicas   int32
	revision          int64
	patch             string
	patchType         string
	showContainers    bool
	allNamespaces     bool

	// recordedFlags lists the parsed flags as kubectl's --record writes them: in order, with their long names.
	recordedFlags []string
}

// logsFlags holds the flags that only "logs" accepts.
type logsFlags struct {
	container     string
	allContainers bool
	previous      bool
	timestamps    bool
	tail          int64
	since         time.Duration
	sinceTime     string
	limitBytes    int64
}

// newFlags returns the flags that are common to all verbs. --record is accepted for every verb, although kubectl has
// deprecated it and some verbs never had it.
func newFlags(verb string) *flags {
	f := &flags{flagSet: pflag.NewFlagSet(verb, pflag.ContinueOnError)}
	f.flagSet.SetOutput(io.Discard)
	f.flagSet.Usage = func() {}
	f.flagSet.StringVarP(&f.namespace, "namespace", "n", "", "")
	f.flagSet.StringVar(&f.requestTimeout, "request-timeout", "0", "")
	f.flagSet.Int32P("v", "v", 0, "") // kubectl's log verbosity, which is ignored
	f.flagSet.BoolVar(&f.recordChangeCause, "record", false, "")
	return f
}

func (f *flags) addOutputFlag()   { f.flagSet.StringVarP(&f.outputFormat, "output", "o", "", "") }
func (f *flags) addFilenameFlag() { f.flagSet.StringSliceVarP(&f.filenames, "filename", "f", nil, "") }
func (f *flags) addLabelSelectorFlag() {
	f.flagSet.StringVarP(&f.labelSelector, "selector", "l", "", "")
}
func (f *flags) addFieldSelectorFlag() {
	f.flagSet.StringVar(&f.fieldSelector, "field-selector", "", "")
}
func (f *flags) addFieldManagerFlag() { f.flagSet.StringVar(&f.fieldManager, "field-manager", "", "") }
func (f *flags) addIgnoreNotFoundFlag() {
	f.flagSet.BoolVar(&f.ignoreNotFound, "ignore-not-found", false, "")
}

func (f *flags) addReadFlags() {
	f.addLabelSelectorFlag()
	f.addFieldSelectorFlag()
	f.addAllNamespacesFlag()
}

func (f *flags) addServerSideFlags() {
	f.flagSet.BoolVar(&f.serverSideApply, "server-side", false, "")
	f.flagSet.BoolVar(&f.forceConflicts, "force-conflicts", false, "")
}

func (f *flags) addDeleteFlags() {
	f.flagSet.StringVar(&f.cascade, "cascade", "background", "")
	f.flagSet.Lookup("cascade").NoOptDefVal = "background"
	f.flagSet.Int64Var(&f.gracePeriod, "grace-period", -1, "")
	f.flagSet.BoolVar(&f.waitForDeletion, "wait", true, "")
}

// addLogsFlags registers the flags of "logs". previousShorthand is the shorthand of --previous. addAllFlags passes "",
// because the usual shorthand -p would clash with that of --patch.
func (f *flags) addLogsFlags(previousShorthand string) {
	f.flagSet.StringVarP(&f.logs.container, "container", "c", "", "")
	f.flagSet.BoolVar(&f.logs.allContainers, "all-containers", false, "")
	f.flagSet.BoolVarP(&f.logs.previous, "previous", previousShorthand, false, "")
	f.flagSet.BoolVar(&f.logs.timestamps, "timestamps", false, "")
	f.flagSet.Int64Var(&f.logs.tail, "tail", -1, "")
	f.flagSet.DurationVar(&f.logs.since, "since", 0, "")
	f.flagSet.StringVar(&f.logs.sinceTime, "since-time", "", "")
	f.flagSet.Int64Var(&f.logs.limitBytes, "limit-bytes", 0, "")
}

func (f *flags) addScaleFlags() {
	f.flagSet.Int32Var(&f.replicas, "replicas", 0, "")
	f.flagSet.Int32Var(&f.currentReplicas, "current-replicas", -1, "")
}

func (f *flags) addPatchFlags() {
	f.flagSet.StringVarP(&f.patch, "patch", "p", "", "")
	f.flagSet.StringVar(&f.patchType, "type", "strategic", "")
}

func (f *flags) addRevisionFlag()   { f.flagSet.Int64Var(&f.revision, "revision", 0, "") }
func (f *flags) addToRevisionFlag() { f.flagSet.Int64Var(&f.revision, "to-revision", 0, "") }
func (f *flags) addAllNamespacesFlag() {
	f.flagSet.BoolVarP(&f.allNamespaces, "all-namespaces", "A", false, "")
}
func (f *flags) addContainersFlag() { f.flagSet.BoolVar(&f.showContainers, "containers", false, "") }

// addAllFlags registers the flags of all verbs. findVerb needs them to distinguish the verb from the value of a
// preceding flag.
func (f *flags) addAllFlags() {
	f.addLogsFlags("")
	f.addScaleFlags()
	f.addPatchFlags()
	f.addRevisionFlag()
	f.addToRevisionFlag()
	f.addContainersFlag()
	f.addAllNamespacesFlag()
	f.addOutputFlag()
	f.addFilenameFlag()
	f.addLabelSelectorFlag()
	f.addFieldSelectorFlag()
	f.addFieldManagerFlag()
	f.addIgnoreNotFoundFlag()
	f.addServerSideFlags()
	f.addDeleteFlags()
}

// takesNextArgument reports whether an argument is a flag whose value is the next argument.
func (f *flags) takesNextArgument(argument string) bool {
	var flag *pflag.Flag
	if name, isLong := strings.CutPrefix(argument, "--"); isLong {
		flag = f.flagSet.Lookup(name)
	} else if len(argument) == 2 && argument[0] == '-' {
		flag = f.flagSet.ShorthandLookup(argument[1:])
	}
	return flag != nil && flag.NoOptDefVal == ""
}

// parse parses the arguments, which exclude the verb, and returns the positional arguments.
func (f *flags) parse(arguments []string) ([]string, error) {
	setFlag := func(flag *pflag.Flag, value string) error {
		f.recordedFlags = append(f.recordedFlags, "--"+flag.Name+"="+value)
		return f.flagSet.Set(flag.Name, value)
	}
	if err := f.flagSet.ParseAll(arguments, setFlag); err != nil {
		var unknown *pflag.NotExistError
		if errors.As(err, &unknown) && slices.Contains(credentialFlags, unknown.GetSpecifiedName()) {
			return nil, usageErrorf("--%s is not allowed: the account's agent determines the cluster and the credentials", unknown.GetSpecifiedName())
		}
		if errors.As(err, &unknown) && unknown.GetSpecifiedName() == "dry-run" {
			return nil, usageErrorf(`%v; to preview a deploy, run "fairlead diff ACCOUNT -f FILE"`, err)
		}
		if errors.As(err, &unknown) {
			return nil, usageErrorf("%v (%s supports %s)", err, f.flagSet.Name(), f.formatFlagNames())
		}
		if errors.Is(err, pflag.ErrHelp) {
			return nil, usageErrorf("help is not supported (%s supports %s)", f.flagSet.Name(), f.formatFlagNames())
		}
		return nil, usageErrorf("%v", err)
	}
	if _, err := parseRequestTimeout(f.requestTimeout); err != nil {
		return nil, err
	}
	for _, s := range []string{f.namespace, f.labelSelector, f.fieldSelector, f.fieldManager, f.logs.container,
		f.logs.sinceTime} {
		if strings.ContainsAny(s, "\x00\n") {
			return nil, usageErrorf("%q: control characters are not allowed", s)
		}
	}
	return f.flagSet.Args(), nil
}

// changeCause returns the command line that --record writes to the kubernetes.io/change-cause annotation, or "" without
// --record.
func (f *flags) changeCause(arguments []string) string {
	if !f.recordChangeCause {
		return ""
	}
	all := append([]string{"kubectl", f.flagSet.Name()}, arguments...)
	return strings.Join(append(all, f.recordedFlags...), " ")
}

func (f *flags) formatFlagNames() string {
	var names []string
	f.flagSet.VisitAll(func(flag *pflag.Flag) { names = append(names, "--"+flag.Name) })
	return strings.Join(names, " ")
}

// requireJSON validates the output format of verbs that print resources. Clouddriver always requests JSON, which is the
// only format that an agent sends.
func (f *flags) requireJSON() error {
	switch f.outputFormat {
	case "json":
		return nil
	case "":
		return usageErrorf("%s: -o json is required; other output formats are not supported", f.flagSet.Name())
	default:
		return usageErrorf("%s: -o %s is not supported; use -o json", f.flagSet.Name(), f.outputFormat)
	}
}

// requireStdin validates that manifests come from standard input. File names are rejected, because they would refer to
// files in the bridge's container.
func (f *flags) requireStdin(positional []string, stdin []byte) error {
	verb := f.flagSet.Name()
	if len(positional) > 0 {
		return usageErrorf("Unexpected args: %v", positional)
	}
	if len(f.filenames) != 1 || f.filenames[0] != "-" {
		return usageErrorf("%s: -f - is required (manifests are read from standard input only), got -f %q", verb,
			strings.Join(f.filenames, ","))
	}
	if strings.TrimSpace(string(stdin)) == "" {
		return usageErrorf("no objects passed to %s", verb)
	}
	return nil
}

// parseRequestTimeout parses kubectl's --request-timeout, which is a duration or a number of seconds. Zero means no
// timeout.
func parseRequestTimeout(value string) (time.Duration, error) {
	if seconds, err := strconv.ParseUint(value, 10, 31); err == nil {
		return time.Duration(seconds) * time.Second, nil
	}
	d, err := time.ParseDuration(value)
	if err != nil || d < 0 {
		return 0, usageErrorf("Invalid timeout value %q. Timeout must be a single integer in seconds, or an integer followed by a corresponding time unit (e.g. 1s | 2m | 3h)", value)
	}
	return d, nil
}

// UsageError describes a rejected command line. Its text is printed to standard error after "error: ".
type UsageError struct{ Text string }

func (e *UsageError) Error() string { return e.Text }

func usageErrorf(format string, a ...any) error { return &UsageError{Text: fmt.Sprintf(format, a...)} }
