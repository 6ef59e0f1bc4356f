package session

import "time"

const (
	// restAfter is how long another replica serves an account before its cluster is watched no more: for the time of a
	// rollout every replica is ready to go on.
	standbyDelay = time.Minute
	// restListing is how long the API servers of all accounts that are not watched may take to list them again, one
	// after the other. Reading and comparing what they send takes two to three times as long. With the 6 s after which
	// a replica that crashed is given up, that is a takeover within 10 s.
	maxStandbyRelistTime = time.Second
)

// standing is what becomes of an account's watches while another replica serves it. Session.mu guards it.
type standbyState struct {
	// since is when the bridge said that another replica has the account; zero: none does.
	since time.Time
	// rests: its cluster is not watched, and was listed in that time.
	watchesStopped bool
	listDuration   time.Duration
}

// standBy notes that another replica has an account, or that none has.
func (s *Session) setStandby(account string, standby bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch a := s.accounts[account]; {
	case a == nil:
	case !standby:
		a.standby = standbyState{}
		a.Cluster.Rest(false)
	case a.standby.since.IsZero():
		a.standby.since = time.Now()
	}
}

// rest ends the watches of accounts that other replicas serve, as far as they can be listed again in time.
func (s *Session) stopStandbyWatches(now time.Time) {
	var due []*account
	budget := maxStandbyRelistTime
	s.mu.Lock()
	for _, a := range s.accounts {
		switch {
		case a.standby.watchesStopped:
			budget -= a.standby.listDuration
		case !a.standby.since.IsZero() && now.Sub(a.standby.since) >= standbyDelay:
			due = append(due, a)
		}
	}
	s.mu.Unlock()
	for _, a := range due {
		listDuration, ok := a.Cluster.Listing()
		if !ok || listDuration > budget {
			continue
		}
		s.mu.Lock()
		onStandby := !a.removed && !a.standby.since.IsZero()
		if onStandby {
			budget -= listDuration
			a.standby.watchesStopped, a.standby.listDuration = true, listDuration
			a.Cluster.Rest(true)
		}
		s.mu.Unlock()
		if onStandby {
			s.accountLogger(a.name).Info("stopped watching the cluster while the account is on standby", "account", a.name,
				"listing", listDuration.Round(time.Millisecond).String())
		}
	}
}
