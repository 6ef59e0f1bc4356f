package convergence

// otherRouteStep deploys through an overlapping group or a cluster's own account.
func otherRouteStep(s *sequence) {
	n, c := s.random.IntN(clusterCount), s.random.release()
	if s.random.chance(50) {
		deployToOtherGroup(s, c, pick(s.random, []int{n}, []int{n}, []int{canary, follower})...)
	} else {
		deployDirectly(s, pick(s.random, c, s.random.asOneCommand(c)), n)
	}
}

func deployToOtherGroup(s *sequence, c change, clusters ...int) {
	s.logStep("through another group of %s, %s", s.describeClusters(clusters), c.description)
	s.releases.request(c.stated, clusters...)
	checkOtherDeploy(s, c, newStage(s.scope, setOtherGroup(s, clusters...), c).finish(), clusters...)
}

func deployDirectly(s *sequence, c change, n int) {
	s.logStep("through account %s, %s", s.lane.accounts[n], c.description)
	s.releases.request(c.stated, n)
	checkOtherDeploy(s, c, executeOnAccount(s.scope, n, c), n)
}

func checkOtherDeploy(s *sequence, c change, err error, clusters ...int) {
	if err != nil {
		s.fail(validChangeSucceeds, "the deploy failed: %v", err)
	}
	before := s.refresh()
	s.requireContained(before, clusters)
	for _, n := range clusters {
		checkApplied(s, changeReachesMembers, c, before, n)
	}
	s.history = append(s.history, &record{change: c, route: otherRoute, clusters: clusters, after: s.live})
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
		running.holdDuring(rejected, nil)
	}
	if rejected.finish() == nil {
		s.fail(rejectionChangesNothing, "the request succeeded")
	}
	s.requireState(rejectionChangesNothing, s.refresh(), canary, follower)
}
