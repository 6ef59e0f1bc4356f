package config

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// ServerSideAnnotation is the annotation with which a manifest opts in to server-side apply. It takes effect only if
// the configured mode is "allowed".
const ServerSideAnnotation = "agent-k8s.armory.io/serverside-apply"

// These constants are the values of kubernetes.serverSideApply.enabled.
const (
	serverSideApplyAllowed = "allowed"
	serverSideApplyAlways  = "always"
	serverSideApplyNever   = "never"
)

// ServerSideApply selects the apply mode for manifests whose deploy stage does not specify one.
type ServerSideApply struct {
	// Enabled is "allowed" (the default), "always" or "never".
	Enabled string
	// Kinds overrides Enabled by lowercase kind, such as "configmap" or "deployment.apps".
	Kinds map[string]string
}

// Applies reports whether an object uses server-side apply. annotation is the value of its ServerSideAnnotation.
func (s ServerSideApply) Applies(kind, group, annotation string) bool {
	kind = strings.ToLower(kind)
	switch cmp.Or(s.Kinds[kind+"."+strings.ToLower(group)], s.Kinds[kind], s.Enabled) {
	case serverSideApplyAlways:
		return true
	case serverSideApplyNever:
		return false
	default:
		return strings.EqualFold(annotation, "enabled") || strings.EqualFold(annotation, "true")
	}
}

// conflictingKinds returns the sorted kinds that override a global "always" or "never". The Armory Scale Agent ignores
// such kinds.
func (s ServerSideApply) conflictingKinds() []string {
	if s.Enabled != serverSideApplyAlways && s.Enabled != serverSideApplyNever {
		return nil
	}
	kinds := slices.Sorted(maps.Keys(s.Kinds))
	return slices.DeleteFunc(kinds, func(kind string) bool { return s.Kinds[kind] == s.Enabled })
}

// serverSideApplyDocument is the YAML form of kubernetes.serverSideApply.
type serverSideApplyDocument struct {
	Enabled string
	Kinds   []struct{ Kind, Enabled string }
}

func (b *builder) buildServerSideApply(in serverSideApplyDocument) {
	out := &b.config.Kubernetes.ServerSideApply
	out.Enabled = b.parseServerSideApplyMode("kubernetes.serverSideApply.enabled", in.Enabled)
	for i, k := range in.Kinds {
		path := fmt.Sprintf("kubernetes.serverSideApply.kinds[%d]", i)
		if k.Kind == "" {
			b.addErrorf("%s.kind is required; specify a kind such as ConfigMap or Deployment.apps", path)
			continue
		}
		if mode := b.parseServerSideApplyMode(path+".enabled", k.Enabled); mode != "" {
			if out.Kinds == nil {
				out.Kinds = map[string]string{}
			}
			out.Kinds[strings.ToLower(k.Kind)] = mode
		}
	}
}

func (b *builder) parseServerSideApplyMode(path, value string) string {
	switch mode := strings.ToLower(value); mode {
	case "", serverSideApplyAllowed, serverSideApplyAlways, serverSideApplyNever:
		return mode
	default:
		b.addErrorf("%s: invalid value %q: must be always, never or allowed (manifests opt in with the annotation %s)", path, value,
			ServerSideAnnotation)
		return ""
	}
}
