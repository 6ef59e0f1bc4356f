package convergence

// otherRouteStep deploys to one cluster through an overlapping group or the cluster's own account.
func otherRouteStep(s *sequence) {
	n, c := s.random.IntN(clusterCount), s.random.release()
	var err error
	if s.random.chance(50) {
		s.logStep("through another group of %s, %s", s.env.accounts[n], c.description)
		err = newStage(s.scope, setOtherGroup(s, n), c).finish()
	} else {
		s.logStep("through account %s, %s", s.env.accounts[n], c.description)
		err = executeOnAccount(s.scope, n, c)
	}
	if err != nil {
		s.fail(validChangeSucceeds, "the deploy failed: %v", err)
	}
	before := s.refresh()
	s.requireContained(before, []int{n})
	checkApplied(s, changeReachesMembers, c, before, n)
	s.history = append(s.history, &record{change: c, route: otherRoute, clusters: []int{n}, after: s.live})
}

func setOtherGroup(s *sequence, members ...int) (name string) {
	name = s.name + "-other"
	s.admin.setGroup(name, members...)
	return name
}

func rejectedStep(s *sequence) { sendRejectedRequest(s, nil) }

// sendRejectedRequest sends an invalid change, or a valid change to a frozen group. running can be nil.
func sendRejectedRequest(s *sequence, running *stage) {
	group, c := s.name, s.random.invalidChange()
	if s.random.chance(60) {
		group = setOtherGroup(s, canary)
		if s.random.chance(40) {
			c = pick(s.random, s.random.release(), s.random.update(pick(s.random, s.random.kinds...)))
			c.description += " during a freeze"
			defer s.admin.freeze(group)()
		}
	}
	s.logStep("through group %s, %s", group, c.description)
	rejected := newStage(s.scope, group, c)
	if running != nil {
		running.holdDuring(rejected)
	}
	if rejected.finish() == nil {
		s.fail(rejectionChangesNothing, "the request succeeded")
	}
	s.requireState(rejectionChangesNothing, s.refresh(), canary, follower)
}
