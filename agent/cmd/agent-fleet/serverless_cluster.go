package main

import (
	"context"
	"time"

	"github.com/fairlead/fairlead/agent/internal/cluster"
	"github.com/fairlead/fairlead/proto/cats"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// serverlessCluster has the methods of session.Cluster that do nothing without an API server.
type serverlessCluster struct{}

// Status implements session.Cluster.
func (serverlessCluster) Status() cluster.Status { return cluster.Status{} }

// SetStandby implements session.Cluster.
func (serverlessCluster) SetStandby(bool) {}

// SetOtherReplicaCaches implements session.Cluster.
func (serverlessCluster) SetOtherReplicaCaches(bool) {}

// Relist implements session.Cluster.
func (serverlessCluster) Relist(context.Context, cats.Type) []*linkv1.ListFailure { return nil }

// ListDuration implements session.Cluster.
func (serverlessCluster) ListDuration() (time.Duration, bool) { return 0, false }

// CatchUp implements session.Cluster.
func (serverlessCluster) CatchUp(context.Context, cats.Type, time.Time) error { return nil }
