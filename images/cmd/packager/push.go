package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"

	"github.com/google/go-containerregistry/pkg/authn"

	"github.com/fairlead/fairlead/images/internal/dist"
	"github.com/fairlead/fairlead/images/internal/publish"
	"github.com/fairlead/fairlead/internal/release"
)

const cliPath = "bin/fairlead"

// runPush validates all of its input before it builds or uploads anything.
func runPush(ctx context.Context) error {
	prefix := os.Getenv("REGISTRY")
	plan, err := planBuild(ctx)
	if err != nil {
		return err
	}
	registry, err := newRegistry(prefix, plan.tree.Build())
	if err != nil {
		return err
	}
	if !slices.ContainsFunc(plan.platforms, dist.Platform.HasImages) {
		return errors.New("PLATFORMS selects no images to push; add linux/amd64 or linux/arm64")
	}
	tools := dist.Toolchain{Dir: plan.tree.Dir, Progress: os.Stderr}
	if err := registry.Check(ctx, plan.tree.Revision()); err != nil {
		return err
	}
	signer, err := newSigner(ctx, tools, os.Getenv("COSIGN_KEY"))
	if err != nil {
		return err
	}

	r, staleErr := dist.OpenCurrent(plan.dir, plan.tree, plan.platforms)
	if staleErr != nil {
		fmt.Fprintf(os.Stderr, "Building %s: %v\n", plan.dir, staleErr)
		if r, err = plan.build(ctx); err != nil {
			return err
		}
	}
	artifacts, err := publish.Artifacts(r, prefix)
	if err != nil {
		return err
	}
	if err := registry.Push(ctx, artifacts, signer, os.Stdout, os.Stderr); err != nil {
		return err
	}
	if err := r.InstallCLI(ctx, tools, cliPath); err != nil {
		return fmt.Errorf("the release was pushed, but %s was not written: %w", cliPath, err)
	}
	fmt.Printf("Wrote %[1]s. Next: %[1]s install --registry %[2]s --base KUSTOMIZATION --output-dir DIR\n",
		cliPath, prefix)
	return nil
}

func newRegistry(prefix string, build release.Build) (_ *publish.Registry, err error) {
	options := publish.Options{Keychain: authn.DefaultKeychain}
	if options.PlainHTTP, err = boolVariable("PLAIN_HTTP"); err != nil {
		return nil, err
	}
	if options.Overwrite, err = boolVariable("OVERWRITE"); err != nil {
		return nil, err
	}
	return publish.New(prefix, build, options)
}

// newSigner returns nil if there is no key.
func newSigner(ctx context.Context, tools dist.Toolchain, key string) (publish.Signer, error) {
	if key == "" {
		return nil, nil
	}
	if err := publish.CheckKey(key); err != nil {
		return nil, err
	}
	program, err := tools.Path(ctx, "cosign")
	if err != nil {
		return nil, err
	}
	return publish.NewCosign(ctx, program, key)
}
