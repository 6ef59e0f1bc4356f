package group

import (
	"context"
	"errors"

	"golang.org/x/sync/errgroup"
)

// maxJobs limits the jobs that one jobRunner runs at the same time.
const maxJobs = 32

// errTooManyJobs means that a jobRunner already runs maxJobs jobs.
var errTooManyJobs = errors.New("too many background jobs")

// jobRunner runs work that outlives the request that starts it.
type jobRunner struct{ submissions chan submission }

type submission struct {
	run      func(context.Context)
	accepted chan bool
}

// newJobRunner returns a runner that starts no job before Run is called.
func newJobRunner() *jobRunner { return &jobRunner{submissions: make(chan submission)} }

// Run runs the submitted jobs with ctx. It returns when ctx is done and all jobs have returned.
func (r *jobRunner) Run(ctx context.Context) error {
	var workers errgroup.Group
	workers.SetLimit(maxJobs)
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

// Submit starts a job, or returns errTooManyJobs. ctx limits only the wait for Run.
func (r *jobRunner) Submit(ctx context.Context, run func(context.Context)) error {
	s := submission{run: run, accepted: make(chan bool, 1)}
	select {
	case r.submissions <- s:
	case <-ctx.Done():
		return ctx.Err()
	}
	if !<-s.accepted {
		return errTooManyJobs
	}
	return nil
}
