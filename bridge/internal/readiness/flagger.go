package readiness

// This file has the rules for the Canaries of Flagger. A configured rule decides what their status means.

// flaggerTargetRef returns a Canary's reference to a Deployment. No other target records when its revision began.
func flaggerTargetRef(canary map[string]any) map[string]any {
	ref := mapField(mapField(canary, "spec"), "targetRef")
	if stringField(ref, "kind") != "Deployment" {
		return nil
	}
	return ref
}

// flaggerHasObserved reports whether a Canary has changed its phase since the Deployment last rolled out a revision. It
// compares times, because Flagger records no generation, but only a hash that depends on Flagger's own Go types.
func flaggerHasObserved(canary, deployment map[string]any) bool {
	if isStale(deployment, mapField(deployment, "status")) {
		return false // The Deployment's conditions are out of date too.
	}
	if stringField(annotations(deployment), "deployment.kubernetes.io/revision") == "1" {
		return true // There is no earlier revision that the status could describe.
	}
	rolledOutAt := timeField(findCondition(deployment, "Progressing"), "lastUpdateTime")
	return timeField(findCondition(canary, "Promoted"), "lastUpdateTime").After(rolledOutAt)
}

// flaggerScalesSource is always true, because Flagger gives its target replicas only during an analysis.
func flaggerScalesSource(map[string]any) bool { return true }

// flaggerMayDecideHealth is true if there is a rule for Canaries, without which no Canary can be healthy. The replicas
// do not matter, because the Deployment's pods are ready long before the analysis ends.
func flaggerMayDecideHealth(rule Rule, _ map[string]any) bool { return rule.Healthy != nil }
