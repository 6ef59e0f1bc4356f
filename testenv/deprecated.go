package testenv

import (
	"context"
	"io"

	"github.com/fairlead/fairlead/testenv/internal/build"
)

// Gate describes Spinnaker's API gateway.
//
// Deprecated: Use Service.
type Gate = Service

// Orca describes Spinnaker's pipeline engine.
//
// Deprecated: Use Service.
type Orca = Service

// FindArtifacts is FindContainerArtifacts, but always compiles Kubernetes and kwok too.
//
// Deprecated: Use FindContainerArtifacts.
func FindArtifacts(ctx context.Context, version string, progress io.Writer) (*Artifacts, error) {
	artifacts, err := FindContainerArtifacts(ctx, version, progress)
	if err != nil {
		return nil, err
	}
	cache, err := openCacheWithProgress(progress)
	if err != nil {
		return nil, err
	}
	programs, err := cache.Programs(ctx, build.Kube(), build.Kwok())
	if err != nil {
		return nil, err
	}
	artifacts.Kube, artifacts.Kwok = programs[0], programs[1]
	if artifacts.KwokStages, err = cache.KwokStages(ctx); err != nil {
		return nil, err
	}
	return artifacts, nil
}
