package delivery

import (
	"slices"
	"time"
)

// This file records failed verification stages by application, because the release that a stage tests can come from
// another group.

const maxFailedStages = 200

// FailedStage is a verification stage whose last run has failed.
type FailedStage struct {
	Application string `json:"application,omitempty"`
	Jobs        string `json:"jobs"`
	RolloutID   string `json:"rollout"`
	// FailedAt is in Unix milliseconds.
	FailedAt int64 `json:"failedAt"`
	// Key and DeployedAt identify one stored object that the stage has tested, if any.
	Key        string `json:"key,omitempty"`
	DeployedAt int64  `json:"deployedAt,omitempty"`
}

// RecordStageResult replaces the earlier result of the same Jobs.
func (r *Record) RecordStageResult(v Verification, application, key string, now time.Time) {
	r.FailedStages = slices.DeleteFunc(r.FailedStages, func(s FailedStage) bool {
		return s.Application == application && s.Jobs == v.Jobs
	})
	if !v.Succeeded {
		r.FailedStages = append(r.FailedStages[max(0, len(r.FailedStages)+1-maxFailedStages):],
			FailedStage{Application: application, Jobs: v.Jobs, RolloutID: v.ID, FailedAt: now.UnixMilli(),
				Key: key, DeployedAt: r.objects[key].DeployedAt})
	}
}

// FailedStagesOf returns the failed stages of an application if no member has passed the checks of an object's last
// recorded deploy.
func (r *Record) FailedStagesOf(application, key string) []FailedStage {
	if !r.Entries[key].hasFailedEverywhere() {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(r.FailedStages), func(s FailedStage) bool {
		return s.Application != application
	})
}
