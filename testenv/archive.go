package testenv

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/fairlead/fairlead/testenv/internal/build"
)

// archiveLimit is how long Java may take to write an archive.
const archiveLimit = 5 * time.Minute

// ArchiveClasses starts a Clouddriver once and keeps, in the cache, what Java made of its classes: each later start
// takes half the time. It does nothing if that is there.
func ArchiveClasses(ctx context.Context, release string) error {
	cache, err := build.Open()
	if err != nil {
		return err
	}
	found, err := cache.ClouddriverOrSameGeneration(ctx, release)
	if err != nil {
		return err
	}
	java, err := cache.Tool(ctx, build.Java())
	if err != nil {
		return err
	}
	key, err := archiveKey(java, found)
	if err != nil {
		return err
	}
	_, err = cache.Once(ctx, archives, key, func(path string) error { return archive(ctx, found.Release, path) })
	return err
}

// archives is the name of Java's archives in the cache.
const archives = "class-archive"

// archiveKey is another one for whatever Java would refuse an archive for.
func archiveKey(java string, found *build.Clouddriver) (string, error) {
	program, err := filepath.EvalSymlinks(java)
	if err != nil {
		return "", err
	}
	info, err := os.Stat(program)
	if err != nil {
		return "", err
	}
	return build.Digest(nil, program, info.ModTime().String(), found.ClassPath)
}

// keptArchive is the archive of a Clouddriver's classes, if there is one.
func keptArchive(cache *build.Cache, java string, found *build.Clouddriver) string {
	key, err := archiveKey(java, found)
	if err != nil {
		return ""
	}
	return cache.Lookup(archives, key)
}

// archive has Java write the archive at the end of a Clouddriver.
func archive(ctx context.Context, release, path string) (err error) {
	dir, err := os.MkdirTemp("", "fairlead-archive-")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	env, err := Up(ctx, Options{
		Dir: dir, Clouddriver: release, Cluster: EmbeddedCluster, DiesWithParent: true, WithoutKubectl: true,
		Java: []string{"-XX:ArchiveClassesAtExit=" + path},
	})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, Down(context.WithoutCancel(ctx), dir)) }()
	p, err := env.table.Get("clouddriver")
	if err != nil {
		return err
	}
	if err := p.Stop(ctx, archiveLimit); err != nil {
		return err
	}
	if _, err := os.Stat(path); err != nil {
		return fmt.Errorf("java wrote no archive of Clouddriver's classes: %w; end of its log:\n%s", err, tailOf(p.Log))
	}
	return nil
}
