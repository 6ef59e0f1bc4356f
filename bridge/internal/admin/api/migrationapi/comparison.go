package migrationapi

import (
	"github.com/fairlead/fairlead/bridge/internal/migrate/handover"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

func comparisonToProto(c *handover.Comparison) *adminv1.HandoverComparison {
	if c == nil {
		return nil
	}
	m := &adminv1.HandoverComparison{
		Agent:         c.Agent,
		DryRuns:       uint32(c.DryRuns),
		AccessReviews: uint32(c.AccessReviews),
		RbacValues:    c.RBACValues,
		Warnings:      c.Warnings,
	}
	for _, d := range c.Differences {
		m.Differences = append(m.Differences,
			&adminv1.HandoverDifference{Subject: d.Subject, Message: d.Message, Fix: d.Fix, Approved: d.IsApproved})
	}
	return m
}
