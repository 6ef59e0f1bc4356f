package testenv

import (
	"context"
	"fmt"
	"io"

	"github.com/fairlead/fairlead/testenv/internal/build"
)

// PluginJar returns the path of the plugin's jar, and builds it if necessary.
func PluginJar(ctx context.Context, progress io.Writer) (string, error) {
	cache, err := openCacheWithProgress(progress)
	if err != nil {
		return "", err
	}
	return cache.PluginJar(ctx)
}

// Artifacts are the programs and files of an environment, for callers that start them in containers instead of with Up.
type Artifacts struct {
	ClouddriverArtifacts

	Kube, Kwok, KwokStages, Kubectl string
	MariaDB, MariaDBInstall         string

	// Deprecated: Use the fields of ClouddriverArtifacts, which FindArtifacts copies to these fields.
	Java, ClassPath, ClouddriverMain string
	// Deprecated: Use ClouddriverArtifacts.Jakarta.
	Jakarta bool
}

func newArtifacts(c ClouddriverArtifacts) *Artifacts {
	return &Artifacts{ClouddriverArtifacts: c, Java: c.Java, ClassPath: c.ClassPath, ClouddriverMain: c.ClouddriverMain,
		Jakarta: c.Jakarta}
}

// ClouddriverArtifacts are the files that run a Clouddriver.
type ClouddriverArtifacts struct {
	Java string
	// ClassPath is Clouddriver's class path, and ClouddriverMain is the class to start.
	ClassPath, ClouddriverMain string
	// Jakarta reports whether Clouddriver is of the newer generation, which must be configured with the MariaDB
	// dialect.
	Jakarta bool
}

// FindClouddriver finds a Clouddriver version, or another of the same generation.
func FindClouddriver(ctx context.Context, version string, progress io.Writer) (ClouddriverArtifacts, error) {
	cache, err := openCacheWithProgress(progress)
	if err != nil {
		return ClouddriverArtifacts{}, err
	}
	found, err := cache.ClouddriverOrSameGeneration(ctx, version)
	if err != nil {
		return ClouddriverArtifacts{}, err
	}
	java, err := cache.JavaFor(ctx, found.ClassPath)
	return ClouddriverArtifacts{Java: java, ClassPath: found.ClassPath, ClouddriverMain: found.Main,
		Jakarta: found.Generation == build.Jakarta}, err
}

// FindArtifacts finds or builds the artifacts for a Clouddriver version. If that version is missing, it uses another of
// the same generation.
func FindArtifacts(ctx context.Context, version string, progress io.Writer) (*Artifacts, error) {
	cache, err := openCacheWithProgress(progress)
	if err != nil {
		return nil, err
	}
	clouddriver, err := FindClouddriver(ctx, version, progress)
	if err != nil {
		return nil, err
	}
	artifacts := newArtifacts(clouddriver)
	for _, step := range []struct {
		into *string
		find func() (string, error)
	}{
		{&artifacts.Kube, func() (string, error) { return cache.Go(ctx, build.Kube()) }},
		{&artifacts.Kwok, func() (string, error) { return cache.Go(ctx, build.Kwok()) }},
		{&artifacts.KwokStages, func() (string, error) { return cache.KwokStages(ctx) }},
		{&artifacts.Kubectl, func() (string, error) { return cache.Go(ctx, build.Kubectl()) }},
		{&artifacts.MariaDB, func() (string, error) { return cache.Tool(ctx, build.MariaDB()) }},
		{&artifacts.MariaDBInstall, func() (string, error) { return cache.Tool(ctx, build.MariaDBInstall()) }},
	} {
		if *step.into, err = step.find(); err != nil {
			return nil, err
		}
	}
	return artifacts, nil
}

// CreateNodes creates the nodes that kwok simulates, and waits until pods can be scheduled on them.
func CreateNodes(ctx context.Context, kubeconfig string) error {
	client, err := newKubeClient(kubeconfig)
	if err != nil {
		return err
	}
	return createNodes(ctx, client)
}

func openCacheWithProgress(progress io.Writer) (*build.Cache, error) {
	cache, err := build.Open()
	if err == nil {
		cache.OnProgress = func(text string) { _, _ = fmt.Fprintln(progress, text) }
	}
	return cache, err
}
