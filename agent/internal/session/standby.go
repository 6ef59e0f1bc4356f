package session

import "time"

const (
	// standbyDelay is how long another replica must serve an account before this replica stops watching its cluster.
	// During a rolling update, every replica therefore stays ready to take over.
	standbyDelay = time.Minute
	// maxStandbyRelistTime limits how many standby accounts stop their watches. After a failover, the agent must relist
	// the kinds of all those accounts. The API server time for these lists, added up, must not exceed this limit.
	//
	// Reading and comparing the lists takes the agent two to three times as long. Together with the 6 s needed to
	// detect a crashed replica, the limit keeps a failover within 10 s.
	maxStandbyRelistTime = time.Second
)

// standbyState is the state of an account's watches while another replica serves the account. Session.mu guards it.
type standbyState struct {
	// since is when the bridge put the account on standby, or zero if the account is not on standby.
	since time.Time
	// watchesStopped is set while the cluster is not watched. listDuration is how long its last lists took.
	watchesStopped bool
	listDuration   time.Duration
}

// setStandby records whether another replica serves the account.
func (s *Session) setStandby(account string, standby bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch a := s.accounts[account]; {
	case a == nil:
	case !standby:
		a.standby = standbyState{}
		a.Cluster.SetStandby(false)
		a.Cluster.SetOtherReplicaCaches(false)
	case a.standby.since.IsZero():
		a.standby.since = time.Now()
		a.Cluster.SetOtherReplicaCaches(true)
	}
}

// stopStandbyWatches stops the watches of standby accounts, as long as their total relist time stays within
// maxStandbyRelistTime.
func (s *Session) stopStandbyWatches(now time.Time) {
	var due []*accountSink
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
		listDuration, ok := a.Cluster.ListDuration()
		if !ok || listDuration > budget {
			continue
		}
		s.mu.Lock()
		onStandby := !a.removed && !a.standby.since.IsZero()
		if onStandby {
			budget -= listDuration
			a.standby.watchesStopped, a.standby.listDuration = true, listDuration
			a.Cluster.SetStandby(true)
		}
		s.mu.Unlock()
		if onStandby {
			s.accountLogger(a.name).Info("stopped watching the cluster while the account is on standby", "account", a.name,
				"listing", listDuration.Round(time.Millisecond).String())
		}
	}
}
