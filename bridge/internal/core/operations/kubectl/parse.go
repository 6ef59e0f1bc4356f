package kubectl

import (
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/fairlead/fairlead/internal/safeyaml"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// verbParser parses the command line of one verb. arguments excludes the verb.
type verbParser func(f *flags, arguments []string, stdin []byte) (*linkv1.Operation, error)

var verbParsers = map[string]verbParser{
	"get": parseGet, "apply": parseApply, "create": parseCreate, "replace": parseReplace, "delete": parseDelete,
	"logs": parseLogs, "scale": parseScale, "patch": parsePatch, "rollout": parseRollout, "top": parseTop,
}

// unsupportedVerbs lists the kubectl verbs that Parse rejects. Clouddriver uses none of them.
var unsupportedVerbs = []string{
	"annotate", "api-resources", "api-versions", "attach", "auth", "autoscale", "certificate", "cluster-info",
	"completion", "config",
	"cordon", "cp", "debug", "describe", "diff", "drain", "edit", "events", "exec", "explain", "expose", "kustomize",
	"label", "options",
	"plugin", "port-forward", "proxy", "run", "set", "taint", "uncordon", "version", "wait",
}

// Parse converts a command line (without argv[0]) and its standard input to an operation, and reports whether the
// operation may change the cluster. Any error is a *UsageError.
func Parse(arguments []string, stdin []byte) (op *linkv1.Operation, mutation bool, err error) {
	verbIndex := findVerb(arguments)
	if verbIndex < 0 {
		return nil, false, verbError("", supportedVerbs())
	}
	name := arguments[verbIndex]
	parse, ok := verbParsers[name]
	if !ok {
		return nil, false, verbError(name, supportedVerbs())
	}
	positional := slices.Concat(arguments[:verbIndex], arguments[verbIndex+1:])
	op, err = parse(newFlags(name), positional, stdin)
	if err != nil {
		return nil, false, err
	}
	return op, isMutation(op), nil
}

// RequestTimeout returns the value of --request-timeout, or 0 if the flag is not set. kubectl applies this timeout to
// each request.
func RequestTimeout(arguments []string) time.Duration {
	for i, a := range arguments {
		value, found := strings.CutPrefix(a, "--request-timeout=")
		if !found && a == "--request-timeout" && i+1 < len(arguments) {
			value, found = arguments[i+1], true
		}
		if found {
			d, _ := parseRequestTimeout(value)
			return d
		}
	}
	return 0
}

// findVerb returns the index of the first argument that is neither a flag nor a flag's value, or -1 if there is none.
func findVerb(arguments []string) int {
	all := newFlags("")
	all.addAllFlags()
	for i := 0; i < len(arguments); i++ {
		a := arguments[i]
		if !strings.HasPrefix(a, "-") || a == "-" {
			return i
		}
		if a == "--" {
			return -1
		}
		if all.takesNextArgument(a) {
			i++
		}
	}
	return -1
}

func supportedVerbs() []string { return slices.Collect(maps.Keys(verbParsers)) }

// verbError returns the error for a verb that is missing or not among the supported ones.
func verbError(verb string, supported []string) error {
	list := strings.Join(slices.Sorted(slices.Values(supported)), ", ")
	if verb == "" {
		return usageErrorf("no command specified; supported commands: %s", list)
	}
	if slices.Contains(unsupportedVerbs, verb) {
		return usageErrorf("%s is not supported on this account; supported commands: %s", verb, list)
	}
	return usageErrorf("unknown command %q; supported commands: %s", verb, list)
}

func parseGet(f *flags, arguments []string, _ []byte) (*linkv1.Operation, error) {
	f.addOutputFlag()
	f.addReadFlags()
	positional, err := f.parse(arguments)
	if err != nil {
		return nil, err
	}
	if err := f.requireJSON(); err != nil {
		return nil, err
	}
	return f.parseReadTarget(positional)
}

// parseReadTarget returns the operation that reads the resources of a "get" or a "describe".
func (f *flags) parseReadTarget(positional []string) (*linkv1.Operation, error) {
	if hasMultipleResources(positional) {
		return f.parseGetMultiple(positional)
	}
	verb := f.flagSet.Name()
	kinds, name, err := parseTarget(verb, positional)
	if err != nil {
		return nil, err
	}
	if name == "" {
		return &linkv1.Operation{Operation: &linkv1.Operation_List{List: &linkv1.List{
			Kinds:         kinds,
			Namespace:     f.namespace,
			LabelSelector: f.labelSelector,
			FieldSelector: f.fieldSelector,
			AllNamespaces: f.allNamespaces,
		}}}, nil
	}
	if f.allNamespaces {
		return nil, usageErrorf("a resource cannot be retrieved by name across all namespaces")
	}
	if f.labelSelector != "" || f.fieldSelector != "" {
		return nil, usageErrorf("name cannot be provided when a selector is specified")
	}
	if len(kinds) != 1 {
		return nil, usageErrorf("%s: a name can be combined with only one kind, got %s %s", verb,
			strings.Join(kinds, ","), name)
	}
	return &linkv1.Operation{Operation: &linkv1.Operation_Get{Get: &linkv1.Get{
		Kind: kinds[0], Namespace: f.namespace, Name: name,
	}}}, nil
}

func parseApply(f *flags, arguments []string, stdin []byte) (*linkv1.Operation, error) {
	f.addOutputFlag()
	f.addFilenameFlag()
	f.addLabelSelectorFlag()
	f.addFieldManagerFlag()
	f.addServerSideFlags()
	positional, err := f.parse(arguments)
	if err != nil {
		return nil, err
	}
	if f.forceConflicts && !f.serverSideApply {
		return nil, usageErrorf("--force-conflicts only works with --server-side")
	}
	if err := f.requireManifests(positional, stdin); err != nil {
		return nil, err
	}
	return &linkv1.Operation{Operation: &linkv1.Operation_Apply{Apply: &linkv1.Apply{
		Manifests:      stdin,
		Namespace:      f.namespace,
		LabelSelector:  f.labelSelector,
		ServerSide:     f.serverSideApply,
		ForceConflicts: f.forceConflicts,
		FieldManager:   f.fieldManager,
		ChangeCause:    f.changeCause(nil),
	}}}, nil
}

func parseCreate(f *flags, arguments []string, stdin []byte) (*linkv1.Operation, error) {
	f.addOutputFlag()
	f.addFilenameFlag()
	f.addLabelSelectorFlag()
	f.addFieldManagerFlag()
	positional, err := f.parse(arguments)
	if err != nil {
		return nil, err
	}
	if err := f.requireManifests(positional, stdin); err != nil {
		return nil, err
	}
	return &linkv1.Operation{Operation: &linkv1.Operation_Create{Create: &linkv1.Create{
		Manifests:     stdin,
		Namespace:     f.namespace,
		LabelSelector: f.labelSelector,
		FieldManager:  f.fieldManager,
		ChangeCause:   f.changeCause(nil),
	}}}, nil
}

func parseReplace(f *flags, arguments []string, stdin []byte) (*linkv1.Operation, error) {
	f.addOutputFlag()
	f.addFilenameFlag()
	f.addFieldManagerFlag()
	positional, err := f.parse(arguments)
	if err != nil {
		return nil, err
	}
	if err := f.requireManifests(positional, stdin); err != nil {
		return nil, err
	}
	return &linkv1.Operation{Operation: &linkv1.Operation_Replace{Replace: &linkv1.Replace{
		Manifests: stdin, Namespace: f.namespace, FieldManager: f.fieldManager, ChangeCause: f.changeCause(nil),
	}}}, nil
}

func (f *flags) requireManifests(positional []string, stdin []byte) error {
	if err := f.requireStdin(positional, stdin); err != nil {
		return err
	}
	if err := safeyaml.CheckManifests(stdin); err != nil {
		return inputError("manifests", err)
	}
	return f.requireJSON()
}

func parseDelete(f *flags, arguments []string, _ []byte) (*linkv1.Operation, error) {
	f.addLabelSelectorFlag()
	f.addIgnoreNotFoundFlag()
	f.addDeleteFlags()
	positional, err := f.parse(arguments)
	if err != nil {
		return nil, err
	}
	cascade, err := parseCascade(f.cascade)
	if err != nil {
		return nil, err
	}
	kinds, name, err := parseTarget("delete", positional)
	if err != nil {
		return nil, err
	}
	switch {
	case len(kinds) != 1:
		return nil, usageErrorf("delete: only one kind at a time is supported, got %s", strings.Join(kinds, ","))
	case name == "" && f.labelSelector == "":
		return nil, usageErrorf("resource(s) were provided, but no name was specified")
	case name != "" && f.labelSelector != "":
		return nil, usageErrorf("name cannot be provided when a selector is specified")
	}
	ignore := f.ignoreNotFound
	if f.labelSelector != "" && !f.flagSet.Changed("ignore-not-found") {
		ignore = true // A resource may disappear between the list and the delete.
	}
	grace := f.gracePeriod
	if grace == 0 {
		grace = 1 // As in kubectl, because a grace period of 0 is allowed only with --force.
	}
	return &linkv1.Operation{Operation: &linkv1.Operation_Delete{Delete: &linkv1.Delete{
		Kind: kinds[0], Namespace: f.namespace, Name: name, LabelSelector: f.labelSelector,
		IgnoreNotFound: ignore, Cascade: cascade, GracePeriodSeconds: grace, Wait: f.waitForDeletion,
	}}}, nil
}

// parseCascade returns the propagation policy for a --cascade value. Like kubectl, it still accepts the booleans that
// were deprecated in 1.20.
func parseCascade(cascade string) (string, error) {
	switch cascade {
	case "background", "foreground", "orphan":
		return cascade, nil
	}
	dependents, err := strconv.ParseBool(cascade)
	switch {
	case err != nil:
		return "", usageErrorf(`invalid cascade value (%s). Must be "background", "foreground", or "orphan"`, cascade)
	case dependents:
		return "background", nil
	default:
		return "orphan", nil
	}
}
