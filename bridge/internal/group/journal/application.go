package journal

import (
	"cmp"
	"strings"
)

// This file decides which Spinnaker application may learn about a rollout. Clouddriver passes a response to every user
// who can read the application of the object in that response. A manifest can name any application.

// ApplicationOf returns the application of one of the rollout's objects. If that is unknown, it returns the application
// of the rollout's pipeline, which Clouddriver assigns by default.
func (r *Record) ApplicationOf(t TrackedObject) string {
	return cmp.Or(t.Application, r.Detail.Caller.Application)
}

// BelongsTo reports whether an application has the rollout's pipeline or all of its objects. Only then may a response
// for that application include the rollout's reasons, which can describe any of the objects.
func (r *Record) BelongsTo(application string) bool {
	if application == "" {
		return false
	}
	if strings.EqualFold(application, r.Detail.Caller.Application) {
		return true
	}
	hasObjects := false
	for _, m := range r.Detail.Members {
		if m == nil {
			continue
		}
		for _, t := range m.Objects {
			if !strings.EqualFold(application, r.ApplicationOf(t)) {
				return false
			}
			hasObjects = true
		}
	}
	return hasObjects
}
