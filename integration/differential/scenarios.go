package differential

import (
	"fmt"
	"time"
)

const (
	// brokenTimeout ends the stage of a broken release. It is the progress deadline of a Deployment, and the stage's
	// timeout for other kinds. An undo keeps that deadline, so it must allow a pod to start on a busy machine.
	brokenTimeout = 45 * time.Second
	// shortWait and longWait are how long a workload waits although it is not broken.
	shortWait = 20 * time.Second
	longWait  = defaultFailAfter + 45*time.Second

	webDeployment = "deployment web"
)

// scenario is a family of pipelines.
type scenario struct {
	name   string
	weight int
	add    func(*pipeline)
}

func scenarios() []scenario {
	return []scenario{
		{"failed_release", 30, addFailedRelease},
		{"routine_changes", 14, addRoutineChanges},
		{"jobs", 12, addJobs},
		{"blue_green", 8, addBlueGreen},
		{"other_workloads", 8, addOtherWorkload},
		{"slow_start", 7, addSlowStart},
		{"quota_in_use", 7, addQuotaInUse},
		{"quota_too_small", 4, addQuotaTooSmall},
		{"wrong_input", 4, addWrongInput},
		{"looks_ready", 4, addReleaseThatLooksReady},
		{"early_failure", 2, addEarlyFailure},
	}
}

func (p *pipeline) deploymentSpec() object {
	return object{"replicas": pick(p, 1, 1, 2), "strategy": object{"type": pick(p, "RollingUpdate", "Recreate")}}
}

func withShortDeadline(spec object) object {
	return with(spec, object{"progressDeadlineSeconds": int(brokenTimeout.Seconds())})
}

// deployHealthy returns a stage that deploys a working Deployment, sometimes with a versioned ConfigMap.
func (p *pipeline) deployHealthy(spec object) object {
	r := healthyRelease()
	r.hasProbe = p.hasChance(80)
	if p.hasChance(30) {
		r.configMap = "settings"
		return p.deploy(p.configMap(), p.workload("Deployment", r, spec))
	}
	return p.deploy(p.workload("Deployment", r, spec))
}

// addFailedRelease ends with the repair, because a built-in account may not wait for it.
func addFailedRelease(p *pipeline) {
	spec := p.deploymentSpec()
	hasHealthyRevision := p.hasChance(85)
	if hasHealthyRevision {
		p.expectSuccess("deploy", p.deployHealthy(spec))
	}

	broken := pick(p, brokenReleases()...)
	brokenStage := p.deploy(p.workload("Deployment", broken, withShortDeadline(spec)))
	p.expectFailure("deploy "+broken.name, brokenStage)
	if p.hasChance(15) {
		p.expectFailure("rerun", brokenStage)
	}
	// A later Deploy stage would bind the image that this stage finds.
	if p.hasChance(15) && broken.imageSuffix == "" {
		p.expectSuccess("find", p.onManifest("findArtifactsFromResource", webDeployment, object{}))
	}

	repair := pick(p, "undo", "undo", "undo", "fix", "fix", "fix", "scale to zero")
	switch {
	case repair == "undo" && !hasHealthyRevision:
		p.expectFailure("undo without a revision", p.undo(webDeployment, 1))
		return
	case repair == "undo":
		p.expectSuccess(repair, p.undo(webDeployment, 1))
	case repair == "fix":
		p.expectSuccess(repair, p.deployHealthy(spec))
	default:
		p.expectSuccess(repair, p.scale(webDeployment, 0))
	}
	p.lastStep().difference = &outdatedFailure
}

func addRoutineChanges(p *pipeline) {
	spec := p.deploymentSpec()
	last := p.deployHealthy(spec)
	p.expectSuccess("deploy", last)
	hasEarlierRevision := false
	for n := range pick(p, 2, 3, 4) {
		switch change := pick(p, "deploy", "redeploy", "scale", "restart", "patch", "undo"); {
		case change == "redeploy":
			p.expectSuccess(change, last)
		case change == "scale":
			p.expectSuccess(change, p.scale(webDeployment, pick(p, 0, 1, 2)))
		case change == "restart":
			p.expectSuccess(change, p.restart(webDeployment))
			// A restart does not wait, so the controller could skip its revision. Any patch waits.
			label := object{"metadata": object{"labels": object{"waited": "yes"}}}
			p.expectSuccess("wait", p.patch(webDeployment, label))
		case change == "patch":
			labels := object{"metadata": object{"labels": object{"patch": fmt.Sprint(n)}}}
			p.expectSuccess(change, p.patch(webDeployment, object{"spec": object{"template": labels}}))
		case change == "undo" && hasEarlierRevision:
			p.expectSuccess(change, p.undo(webDeployment, 1))
		default:
			last = p.deployHealthy(spec)
			hasEarlierRevision = true
			p.expectSuccess("deploy", last)
		}
	}
	if p.hasChance(25) {
		p.expectSuccess("delete", p.onManifest("deleteManifest", webDeployment,
			object{"options": object{"cascading": true}}))
	}
}

func addJobs(p *pipeline) {
	for n := range pick(p, 1, 2, 3) {
		name := fmt.Sprint("task-", n)
		spec := object{"backoffLimit": pick(p, 0, 1)}
		// A Deploy stage waits for a Job as a manifest, and a Run Job stage uses another endpoint.
		run := pick(p, p.runJob, p.runJob, func(job object) object { return p.deploy(job) })
		switch ending := pick(p, "completes", "completes twice", "exits", "exceeds its deadline"); ending {
		case "completes":
			p.expectSuccess("Job "+ending, run(p.job(name, release{script: pick(p, "true", "sleep 8")}, spec)))
		case "completes twice":
			p.expectSuccess("Job "+ending, run(p.job(name, release{script: "true"}, object{"completions": 2})))
		case "exits":
			p.expectFailure("Job "+ending, run(p.job(name, release{script: "exit 3"}, spec)))
		default:
			stuck := release{script: sleepScript(time.Hour), imageSuffix: pick(p, "", "-missing")}
			p.expectFailure("Job "+ending, run(p.job(name, stuck, object{"activeDeadlineSeconds": 15})))
		}
	}
}

func addBlueGreen(p *pipeline) {
	strategy := pick(p, "redblack", "highlander")
	traffic := object{"trafficManagement": object{"enabled": true, "options": object{
		"enableTraffic": true, "namespace": p.namespace, "services": []string{"service front"},
		"strategy": strategy,
	}}}
	deploy := func(r release) object {
		return with(p.deploy(p.workload("ReplicaSet", r, object{"replicas": 1})), traffic)
	}
	p.expectSuccess("deploy Service", p.deploy(p.service()))
	p.expectSuccess("deploy", deploy(healthyRelease()))
	// With highlander, the next release waits for the broken ReplicaSet to become stable, on any account.
	if p.hasChance(50) && strategy == "redblack" {
		broken := pick(p, brokenReleases()...)
		p.expectFailure("deploy "+broken.name, withTimeout(deploy(broken), brokenTimeout))
	}
	p.expectSuccess("deploy", deploy(healthyRelease()))
}

func addOtherWorkload(p *pipeline) {
	kind, manifestName := "DaemonSet", "daemonSet web"
	spec := object{}
	if p.hasChance(50) {
		kind, manifestName = "StatefulSet", "statefulSet web"
		// With ordered pods, a broken pod blocks every later update.
		spec = object{"replicas": pick(p, 1, 2), "serviceName": "web", "podManagementPolicy": "Parallel"}
	}
	p.expectSuccess("deploy "+kind, p.deploy(p.workload(kind, healthyRelease(), spec)))
	if p.hasChance(60) {
		broken := pick(p, brokenReleases()...)
		p.expectFailure("deploy "+broken.name, withTimeout(p.deploy(p.workload(kind, broken, spec)), brokenTimeout))
	} else {
		p.expectSuccess("deploy", p.deploy(p.workload(kind, healthyRelease(), spec)))
	}
	if p.hasChance(50) {
		p.expectSuccess("undo", p.undo(manifestName, 1))
	} else {
		p.expectSuccess("fix", p.deploy(p.workload(kind, healthyRelease(), spec)))
	}
	if pick(p, false, true) { // A second restart would fail on the built-in account whenever it is in the same second.
		p.expectSuccess("restart", p.restart(manifestName))
	}
}

func (p *pipeline) pickWait() time.Duration {
	p.isLong = p.hasChance(35)
	if p.isLong {
		return longWait
	}
	return shortWait
}

func addSlowStart(p *pipeline) {
	wait := p.pickWait()
	kind := pick(p, "Deployment", "Deployment", "StatefulSet", "ReplicaSet")
	p.expectSuccess(fmt.Sprintf("deploy %s that starts in %s", kind, wait),
		p.deploy(p.workload(kind, slowRelease(wait), object{"replicas": 1})))
}

func addQuotaInUse(p *pipeline) {
	p.maxPods = 1
	p.quotaHeldFor = p.pickWait()
	p.needsRealNode = true // The pod that holds the quota has to exit.
	// The ReplicaSet controller doubles its retry delay for longer than a Deployment's default deadline.
	if !p.isLong && p.hasChance(50) {
		p.expectSuccess("deploy behind the quota",
			p.deploy(p.workload("Deployment", healthyRelease(), object{"replicas": 1})))
		return
	}
	p.expectSuccess(fmt.Sprintf("Job waits %s for the quota", p.quotaHeldFor),
		p.runJob(p.job("task", release{script: "true"}, object{"activeDeadlineSeconds": 3600})))
}

func addQuotaTooSmall(p *pipeline) {
	p.maxPods = 1
	p.expectFailure("deploy above the quota",
		p.deploy(p.workload("Deployment", healthyRelease(), withShortDeadline(object{"replicas": 2}))))
	p.expectSuccess("scale down", p.scale(webDeployment, 1))
	p.lastStep().difference = &outdatedFailure
}

func addWrongInput(p *pipeline) {
	p.expectSuccess("deploy", p.deployHealthy(object{"replicas": 1}))
	switch mistake := pick(p, "negative replicas", "unknown resource", "unknown revision"); mistake {
	case "negative replicas":
		p.expectFailure(mistake, p.deploy(p.workload("Deployment", healthyRelease(), object{"replicas": -1})))
	case "unknown resource":
		p.expectFailure(mistake, withTimeout(p.scale("deployment absent", 1), shortWait)) // Orca retries its read.
	default:
		p.expectFailure(mistake, p.undo(webDeployment, 5))
	}
	p.expectSuccess("deploy", p.deployHealthy(object{"replicas": 1}))
}

// addReleaseThatLooksReady deploys a broken release that Clouddriver can report as stable.
func addReleaseThatLooksReady(p *pipeline) {
	if p.hasChance(50) {
		crashing := release{script: "sleep 1; exit 1"}
		p.expectFailure("deploy a crash without a probe",
			withTimeout(p.deploy(p.workload("Deployment", crashing, object{"replicas": 1})), brokenTimeout))
	} else {
		pod := p.manifest("v1", "Pod", "web", object{"spec": p.podSpec(crashingRelease())})
		p.expectFailure("deploy a crashing Pod", withTimeout(p.deploy(pod), brokenTimeout))
	}
	p.lastStep().difference = &brokenButStable
}

// addEarlyFailure checks that a definite cause fails at the installed limit. A built-in account times out later.
func addEarlyFailure(p *pipeline) {
	p.isLong = true
	p.expectFailure("deploy a crash loop", withTimeout(
		p.deploy(p.workload("Deployment", crashingRelease(), object{"replicas": 1})), defaultFailAfter+2*time.Minute))
	p.lastStep().agentError = "not resolved within 5m"
	p.expectSuccess("fix", p.deployHealthy(object{"replicas": 1}))
}
