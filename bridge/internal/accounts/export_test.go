package accounts

import (
	"context"

	"github.com/fairlead/fairlead/bridge/internal/session/directory"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// Pass looks once for removals and releases that another bridge left unfinished.
func (r *Registry) ResumeRemovals(ctx context.Context) error { return r.resumeRemovals(ctx) }

// Directory is what the registry asks who is connected.
func (r *Registry) Directory() *directory.Directory {
	d, _ := r.opts.Directory.(*directory.Directory)
	return d
}

// Look reads once what has changed.
func (r *Registry) Refresh(ctx context.Context) error { return r.poll(ctx) }

// SetBack has the registry take facts that somebody stored before the present ones, and tells it late.
func (r *Registry) PutStaleFacts(name string, facts *linkv1.Facts) {
	r.mu.Lock()
	defer r.mu.Unlock()
	next := *r.accounts[name]
	next.Facts, next.revision = facts, next.revision-1
	r.put(name, &next)
}
