// Package job runs the background work of groups, and limits its progress lines.
package job

import (
	"context"
	"errors"

	"golang.org/x/sync/errgroup"
)

// MaxJobs limits the jobs that one Runner runs at the same time.
const MaxJobs = 32

// ErrTooManyJobs means that a Runner already runs MaxJobs jobs.
var ErrTooManyJobs = errors.New("too many background jobs")

// Runner runs work that outlives the request that starts it.
type Runner struct{ submissions chan submission }

type submission struct {
	run      func(context.Context)
	accepted chan bool
}

// NewRunner returns a runner that starts no job before Run is called.
func NewRunner() *Runner { return &Runner{submissions: make(chan submission)} }

// Run runs the submitted jobs with ctx. It returns when ctx is done and all jobs have returned.
func (r *Runner) Run(ctx context.Context) error {
	var workers errgroup.Group
	workers.SetLimit(MaxJobs)
	for {
		select {
		case <-ctx.Done():
			return workers.Wait()
		case s := <-r.submissions:
			s.accepted <- workers.TryGo(func() error {
				s.run(ctx)
				return nil
			})
		}
	}
}

// Submit starts a job, or returns ErrTooManyJobs. ctx limits only the wait for Run.
func (r *Runner) Submit(ctx context.Context, run func(context.Context)) error {
	s := submission{run: run, accepted: make(chan bool, 1)}
	select {
	case r.submissions <- s:
	case <-ctx.Done():
		return ctx.Err()
	}
	if !<-s.accepted {
		return ErrTooManyJobs
	}
	return nil
}
