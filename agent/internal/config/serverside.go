package config

import (
	"cmp"
	"fmt"
	"strings"
)

// ServerSideAnnotation is the annotation with which a manifest opts in to server-side apply, if that is allowed.
const ServerSideAnnotation = "agent-k8s.armory.io/serverside-apply"

// The values of kubernetes.serverSideApply.enabled.
const (
	serverSideAllowed = "allowed"
	serverSideAlways  = "always"
	serverSideNever   = "never"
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
	case serverSideAlways:
		return true
	case serverSideNever:
		return false
	default:
		return strings.EqualFold(annotation, "enabled") || strings.EqualFold(annotation, "true")
	}
}

// serverSideDocument mirrors kubernetes.serverSideApply.
type serverSideDocument struct {
	Enabled string
	Kinds   []struct{ Kind, Enabled string }
}

func (b *builder) buildServerSideApply(in serverSideDocument) {
	out := &b.config.Kubernetes.ServerSideApply
	out.Enabled = b.parseServerSideMode("kubernetes.serverSideApply.enabled", in.Enabled)
	for i, k := range in.Kinds {
		path := fmt.Sprintf("kubernetes.serverSideApply.kinds[%d]", i)
		if k.Kind == "" {
			b.fail("%s.kind is required; specify a kind such as ConfigMap or Deployment.apps", path)
			continue
		}
		if mode := b.parseServerSideMode(path+".enabled", k.Enabled); mode != "" {
			if out.Kinds == nil {
				out.Kinds = map[string]string{}
			}
			out.Kinds[strings.ToLower(k.Kind)] = mode
		}
	}
}

func (b *builder) parseServerSideMode(path, value string) string {
	switch mode := strings.ToLower(value); mode {
	case "", serverSideAllowed, serverSideAlways, serverSideNever:
		return mode
	default:
		b.fail("%s: invalid value %q: must be always, never or allowed (manifests opt in with the annotation %s)", path, value,
			ServerSideAnnotation)
		return ""
	}
}
