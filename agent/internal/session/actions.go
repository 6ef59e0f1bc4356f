package session

import (
	"context"
	"sync"
	"time"

	"github.com/fairlead/fairlead/proto/link"
)

// This file runs the actions of the state machine.

// runActionLoop handles the state machine's actions in order until ctx is canceled, and then waits for the goroutines
// that they started.
func (s *Session) runActionLoop(ctx context.Context) {
	var wg sync.WaitGroup
	defer wg.Wait()
	for {
		if action := s.nextAction(); action != nil {
			s.handleAction(ctx, &wg, action)
			continue
		}
		select {
		case <-ctx.Done():
			return
		case <-s.wakeActionLoop:
		}
	}
}

func (s *Session) handleAction(ctx context.Context, wg *sync.WaitGroup, action link.Action) {
	switch act := action.(type) {
	case link.StartOperation:
		opCtx, cancel := context.WithTimeout(ctx, act.Timeout)
		s.mu.Lock()
		s.runningOperations[act.ID] = &activeOperation{cancel: cancel,
			RunningOperation: RunningOperation{StartOperation: act,
				StartedAt: time.Now()}}
		s.mu.Unlock()
		wg.Go(func() {
			defer cancel()
			s.execute(opCtx, act)
		})
	case link.CancelOperation:
		s.mu.Lock()
		r := s.runningOperations[act.ID]
		if r != nil {
			r.Canceled = true
		}
		s.mu.Unlock()
		if r != nil {
			s.cfg.Log.Info("operation canceled", "operation", act.ID, "reason", act.Reason)
			r.cancel()
		}
	case link.CacheBy:
		s.applyCachePolicy(act)
	case link.Configure:
		s.applySettings(act)
	case link.Committed:
		for _, wait := range act.Waits {
			s.metrics.commitSeconds.Observe(wait.Seconds())
		}
	case link.TakeAccount:
		if s.cfg.AssignmentHandler != nil {
			s.cfg.AssignmentHandler.Assign(act.Assign)
		}
	case link.DropAccount:
		if s.cfg.AssignmentHandler != nil {
			s.cfg.AssignmentHandler.Drop(act.Account)
		}
	case link.Fetch:
		wg.Go(func() { s.fetch(ctx, act) })
	case link.CatchUp:
		wg.Go(func() { s.catchUp(act) })
	case link.StartRelist:
		s.startRelist(wg, act.Request)
	case link.StartHandoverCheck:
		wg.Go(func() { s.respondToHandoverCheck(act) })
	case link.Note:
		switch act.What {
		case link.NoteAttached, link.NoteContinued:
			s.setStandby(act.Account, false)
		case link.NoteStandby:
			s.setStandby(act.Account, true)
		}
		s.handleEvent(act)
	}
}
