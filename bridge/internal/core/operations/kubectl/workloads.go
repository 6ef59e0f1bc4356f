package kubectl

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/fairlead/fairlead/internal/safeyaml"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

const logsUsage = `expected 'logs [-f] [-p] (POD | TYPE/NAME) [-c CONTAINER]'.
POD or TYPE/NAME is a required argument for the logs command
See 'kubectl logs -h' for help and examples`

// parseLogs parses "logs POD [CONTAINER]" and "logs KIND/NAME [CONTAINER]".
func parseLogs(f *flags, arguments []string, _ []byte) (*linkv1.Operation, error) {
	f.addLogsFlags("p")
	positional, err := f.parse(arguments)
	if err != nil {
		return nil, err
	}
	if len(positional) == 0 || len(positional) > 2 {
		return nil, usageErrorf("%s", logsUsage)
	}
	if len(positional) == 2 {
		if f.flagSet.Changed("container") {
			return nil, usageErrorf("only one of -c or an inline [CONTAINER] arg is allowed")
		}
		f.logs.container = positional[1]
	}
	if err := f.logs.validate(); err != nil {
		return nil, err
	}
	logs := &linkv1.Logs{
		Namespace:     f.namespace,
		Name:          positional[0],
		Container:     f.logs.container,
		AllContainers: f.logs.allContainers,
		Previous:      f.logs.previous,
		Timestamps:    f.logs.timestamps,
		SinceSeconds:  int64(f.logs.since.Round(time.Second).Seconds()),
		SinceTime:     f.logs.sinceTime,
		LimitBytes:    f.logs.limitBytes,
	}
	if strings.Contains(positional[0], "/") {
		if logs.Kind, logs.Name, err = parseSingleTarget("logs", positional[:1]); err != nil {
			return nil, err
		}
	}
	if logs.Name == "" || strings.ContainsAny(logs.Name, " \t\r\n\x00") {
		return nil, usageErrorf("logs: invalid name %q", logs.Name)
	}
	if f.logs.tail != -1 {
		logs.TailLines = &f.logs.tail
	}
	return &linkv1.Operation{Operation: &linkv1.Operation_Logs{Logs: logs}}, nil
}

func (l *logsFlags) validate() error {
	switch {
	case l.sinceTime != "" && l.since != 0:
		return usageErrorf("at most one of `sinceTime` or `sinceSeconds` may be specified")
	case l.allContainers && l.container != "":
		return usageErrorf("--all-containers=true should not be specified with container name %s", l.container)
	case l.limitBytes < 0:
		return usageErrorf("--limit-bytes must be greater than 0")
	case l.since < 0:
		return usageErrorf("--since must be greater than 0")
	case l.tail < -1:
		return usageErrorf("--tail must be greater than or equal to -1")
	}
	if l.sinceTime != "" {
		if _, err := time.Parse(time.RFC3339, l.sinceTime); err != nil {
			return usageErrorf("%v", err)
		}
	}
	return nil
}

func parseScale(f *flags, arguments []string, _ []byte) (*linkv1.Operation, error) {
	f.addScaleFlags()
	positional, err := f.parse(arguments)
	if err != nil {
		return nil, err
	}
	switch {
	case !f.flagSet.Changed("replicas"):
		return nil, usageErrorf(`required flag(s) "replicas" not set`)
	case f.replicas < 0:
		return nil, usageErrorf("The --replicas=COUNT flag is required, and COUNT must be greater than or equal to 0")
	case f.currentReplicas < -1:
		return nil, usageErrorf("The --current-replicas must specify an integer of -1 or greater")
	}
	kind, name, err := parseSingleTarget("scale", positional)
	if err != nil {
		return nil, err
	}
	scale := &linkv1.Scale{
		Kind:        kind,
		Namespace:   f.namespace,
		Name:        name,
		Replicas:    f.replicas,
		ChangeCause: f.changeCause(positional),
	}
	if f.currentReplicas != -1 {
		scale.CurrentReplicas = &f.currentReplicas
	}
	return &linkv1.Operation{Operation: &linkv1.Operation_Scale{Scale: scale}}, nil
}

var patchTypes = []string{"json", "merge", "strategic"}

func parsePatch(f *flags, arguments []string, _ []byte) (*linkv1.Operation, error) {
	f.addPatchFlags()
	f.addFieldManagerFlag()
	positional, err := f.parse(arguments)
	if err != nil {
		return nil, err
	}
	if f.patch == "" {
		return nil, usageErrorf("must specify --patch or --patch-file containing the contents of the patch")
	}
	if err := safeyaml.CheckDocument([]byte(f.patch)); err != nil {
		return nil, inputError("patch", err)
	}
	f.patchType = cmp.Or(f.patchType, "strategic")
	if !slices.Contains(patchTypes, strings.ToLower(f.patchType)) {
		return nil, usageErrorf("--type must be one of %v, not %q", patchTypes, f.patchType)
	}
	kind, name, err := parseSingleTarget("patch", positional)
	if err != nil {
		return nil, err
	}
	return &linkv1.Operation{Operation: &linkv1.Operation_Patch{Patch: &linkv1.Patch{
		Kind: kind, Namespace: f.namespace, Name: name, Type: strings.ToLower(f.patchType), Patch: []byte(f.patch),
		FieldManager: f.fieldManager, ChangeCause: f.changeCause(positional),
	}}}, nil
}

// parseRollout parses "rollout history|undo|pause|resume|restart KIND/NAME".
func parseRollout(f *flags, arguments []string, _ []byte) (*linkv1.Operation, error) {
	f.addRevisionFlag()
	f.addToRevisionFlag()
	positional, err := f.parse(arguments)
	if err != nil {
		return nil, err
	}
	if len(positional) == 0 {
		return nil, usageErrorf("rollout: a subcommand is required (history, undo, pause, resume, or restart)")
	}
	action, positional := positional[0], positional[1:]
	for flag, owner := range map[string]string{"revision": "history", "to-revision": "undo"} {
		if f.flagSet.Changed(flag) && action != owner {
			return nil, usageErrorf("unknown flag: --%s (for rollout %s)", flag, action)
		}
	}
	if len(positional) == 0 {
		return nil, usageErrorf("required resource not specified")
	}
	kind, name, err := parseSingleTarget("rollout "+action, positional)
	if err != nil {
		return nil, err
	}
	rollout := &linkv1.Rollout{Kind: kind, Namespace: f.namespace, Name: name}
	switch action {
	case "history":
		if f.revision < 0 {
			return nil, usageErrorf("revision must be a positive integer: %v", f.revision)
		}
		return &linkv1.Operation{Operation: &linkv1.Operation_RolloutHistory{RolloutHistory: &linkv1.RolloutHistory{
			Kind: kind, Namespace: f.namespace, Name: name, Revision: f.revision}}}, nil
	case "undo":
		if f.revision < 0 {
			return nil, usageErrorf("--to-revision must not be negative: %d", f.revision)
		}
		return &linkv1.Operation{Operation: &linkv1.Operation_RolloutUndo{RolloutUndo: &linkv1.RolloutUndo{
			Kind: kind, Namespace: f.namespace, Name: name, ToRevision: f.revision}}}, nil
	case "pause":
		return &linkv1.Operation{Operation: &linkv1.Operation_RolloutPause{RolloutPause: rollout}}, nil
	case "resume":
		return &linkv1.Operation{Operation: &linkv1.Operation_RolloutResume{RolloutResume: rollout}}, nil
	case "restart":
		return &linkv1.Operation{Operation: &linkv1.Operation_RolloutRestart{RolloutRestart: rollout}}, nil
	case "status":
		return nil, usageErrorf(`rollout status is not supported; use "get", or "fairlead group status GROUP --watch"`)
	default:
		return nil, usageErrorf("rollout %s is not supported on this account; supported subcommands: history, undo, pause, resume, restart", action)
	}
}

// parseTop parses "top pod [POD]". Clouddriver does not run "top" for any other kind.
func parseTop(f *flags, arguments []string, _ []byte) (*linkv1.Operation, error) {
	f.addContainersFlag()
	f.addLabelSelectorFlag()
	positional, err := f.parse(arguments)
	if err != nil {
		return nil, err
	}
	if len(positional) == 0 || !slices.Contains([]string{"pod", "pods", "po"}, positional[0]) {
		return nil, usageErrorf("top: only top pod is supported on this account, got top %s", strings.Join(positional, " "))
	}
	top := &linkv1.Top{Namespace: f.namespace, Containers: f.showContainers, LabelSelector: f.labelSelector}
	switch {
	case len(positional) > 2:
		return nil, usageErrorf("pod [NAME | -l label]\nSee 'kubectl top pod -h' for help and examples")
	case len(positional) == 2 && f.labelSelector != "":
		return nil, usageErrorf("only one of NAME or selector can be provided")
	case len(positional) == 2:
		top.Pod = positional[1]
		if top.Pod == "" || strings.ContainsAny(top.Pod, "/ \t\r\n\x00") {
			return nil, usageErrorf("top: invalid pod name %q", top.Pod)
		}
	}
	return &linkv1.Operation{Operation: &linkv1.Operation_Top{Top: top}}, nil
}

// parseSingleTarget parses exactly one "KIND/NAME" or "KIND NAME".
func parseSingleTarget(verb string, positional []string) (kind, name string, err error) {
	kinds, name, err := parseTarget(verb, positional)
	if err != nil {
		return "", "", err
	}
	if len(kinds) != 1 {
		return "", "", usageErrorf("%s: only one kind at a time is supported, got %s", verb, strings.Join(kinds, ","))
	}
	if name == "" {
		return "", "", usageErrorf("%s: a name is required, got only %q", verb, kinds[0])
	}
	return kinds[0], name, nil
}
