package convergence

import (
	"fmt"
	"slices"
)

const jobImage, crashingJobImage = "check:1", "check:crash"

// withJob returns a deploy that starts with a Job. metadata and spec are JSON fields that end with a comma.
func (g *generator) withJob(c change, name, metadata, spec string) change {
	m := fmt.Sprintf(`{"apiVersion":"batch/v1","kind":"Job","metadata":{%s"name":%q,"namespace":%q},"spec":{%s`+
		`"template":{"spec":{"restartPolicy":"Never","containers":[{"name":"check","image":%q}]}}}}`,
		metadata, name, g.name, spec, jobImage)
	c.commands = slices.Concat([]*command{g.applyCommand(manifest(m))}, c.commands)
	c.description += " Job:" + name
	return c
}

func (g *generator) withVerification(c change) change {
	return g.withJob(c, "verify", `"annotations":{"fairlead.io/verify":"true"},`, "")
}

// expectVerification returns a function that checks that one Job has run in cluster n since this call.
func expectVerification(s *sequence, n int) (check func()) {
	before := s.lane.proxies[n].countJobs()
	return func() {
		if count := s.lane.proxies[n].countJobs() - before; count != 1 {
			s.report(verificationRunsOnce, "%s ran %d Jobs", s.lane.accounts[n], count)
		}
	}
}

func verifiedDeployStep(s *sequence) {
	s.addAllMembers()
	checkCanary, checkFollower := expectVerification(s, canary), expectVerification(s, follower)
	deploy(s, s.random.withVerification(s.random.release()))
	checkCanary()
	checkFollower()
}

func failedVerificationStep(s *sequence) {
	changed := pick(s.random, []int{canary}, []int{canary, follower})
	n := changed[len(changed)-1]
	r := newRollout(s, s.random.withVerification(s.random.uniqueRelease()))
	s.logStep("  the Job fails in %s", s.lane.accounts[n])
	defer s.lane.proxies[n].failJobs()()
	h := s.lane.proxies[n].holdNextJob()
	wait := r.stage.startUntil(h)
	s.requireContained(s.refresh(), changed)
	r.after = s.live
	checkApplied(s, changeReachesMembers, r.change, r.before, n)
	h.release()
	if wait(); r.stage.finish() == nil {
		s.fail(verificationStopsRollout, "the rollout succeeded")
	}
	r.checkStopped(verificationStopsRollout, s.live, changed...)
}

// hookJobStep deploys a Job that succeeds, and that Kubernetes deletes while the other manifests are applied.
func hookJobStep(s *sequence) {
	n, name := pick(s.random, s.members...), "hook-"+s.random.uniqueValue()
	r := newRollout(s, s.random.withJob(s.random.uniqueRelease(), name, "", `"ttlSecondsAfterFinished":0,`))
	h := s.lane.proxies[n].holdNextWrite()
	wait := r.stage.startUntil(h)
	s.clusters.awaitDeletion(n, job, name)
	h.release()
	wait()
	r.complete(finishedJobSucceeds)
}
