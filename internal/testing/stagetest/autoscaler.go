package stagetest

import (
	"sync"
	"time"

	"github.com/fairlead/fairlead/internal/testing/must"
)

// This file is a fake of the controllers of a HorizontalPodAutoscaler and of KEDA.

// autoscaler is the controller of the Deployment's replicas in every cluster.
type autoscaler int

const (
	noAutoscaler autoscaler = iota
	// kedaAutoscaler scales to zero.
	kedaAutoscaler
	horizontalAutoscaler
	autoscalerCount
)

const (
	// autoscaledSoak is the soak time of a deploy during which an autoscaler acts.
	autoscaledSoak = 2 * time.Second
	// autoscalerInterval is how often the fake controller reads the Deployment. It differs from the bridge's intervals,
	// so that a fake clock orders their events.
	autoscalerInterval = 137 * time.Millisecond
)

func (a autoscaler) scale(replicas int) Patch {
	manager := "kube-controller-manager"
	if a == kedaAutoscaler {
		manager = "keda"
	}
	return scalePatch(deploymentKind, deploymentName, manager, replicas)
}

func createAutoscalers(s *sequence) {
	if s.deployment.autoscaler == noAutoscaler {
		return
	}
	isKEDA := s.deployment.autoscaler == kedaAutoscaler
	s.logStep("create autoscalers, KEDA: %t", isKEDA)
	for n := range s.accounts {
		must.NoError(s.t, s.env.Create(n, renderAutoscaler(s.name, isKEDA)))
	}
}

// autoscaledDeployStep scales the canary soon after it has got a release.
func autoscaledDeployStep(s *sequence) {
	controller := s.deployment.autoscaler
	canary := s.group.Members[0]
	if controller == noAutoscaler || len(s.live[canary]) == 0 {
		deployStep(s)
		return
	}
	image := s.newImage(healthyTag)
	if len(s.group.Members) > 1 && s.chance(25) { // Another member must be able to show the crash.
		image = s.newImage(crashingTag)
	}
	scale := controller.scale(0)
	if controller == horizontalAutoscaler {
		scale = controller.scale(pick(s, 1, 4))
	}

	s.setSoak(autoscaledSoak)
	defer s.setSoak(0)
	st := newDeployStage(s, image)
	st.description += "; meanwhile, " + describePatch(canary, scale)
	a := s.runDuring(st, noFault, patchAfterImage(s, canary, image, scale))
	s.checkDeploy(a, image, autoscalingIsHarmless)
	s.deployment.recordDeploy(a, image)

	whileScaled := s.env.Drift()
	s.patchDirectly(canary, controller.scale(2))
	if whileScaled.HasChanges && !s.env.Drift().HasChanges {
		s.fail(autoscalingIsHarmless, "the autoscaler's replicas count as drift")
	}
}

func (s *sequence) setSoak(soak time.Duration) {
	s.group.Soak = soak
	s.env.SetGroup(s.group)
}

// patchAfterImage patches a cluster in the background, at a random time after it has got an image. wait ends that.
func patchAfterImage(s *sequence, n int, image string, patch Patch) (wait func()) {
	delay := time.Duration(s.random.IntN(10)) * autoscalerInterval
	stageEnded := make(chan struct{})
	var controller sync.WaitGroup
	var err error
	controller.Go(func() {
		var live cluster
		for err == nil && live.template().image != image {
			select {
			case <-stageEnded:
				return
			case <-time.After(autoscalerInterval):
				live, err = s.readCluster(n)
			}
		}
		if err == nil {
			time.Sleep(delay)
			err = s.env.Patch(n, patch)
		}
	})
	stop := sync.OnceFunc(func() {
		close(stageEnded)
		controller.Wait()
	})
	s.t.Cleanup(stop)
	return func() {
		stop()
		must.NoError(s.t, err)
	}
}
