// SPDX-License-Identifier: Apache-2.0

package software

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/edgebft/edgebft/internal/base/disk"
	"github.com/edgebft/edgebft/internal/base/symlink"
	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/workloads/market"
)

// Release is a version of a model's firmware. Version 0 means none.
type Release struct {
	Version uint32 `json:"version"`
	Image
}

func latestRelease(ctx context.Context, portal *client.Client, model ID) (Release, error) {
	return getOptional[Release](ctx, portal, fmt.Sprintf("/v1/models/%x/firmware", model))
}

// Latest returns the latest release for the device's model.
func (d *Device) Latest(ctx context.Context) (Release, error) {
	return latestRelease(ctx, d.portal, d.Model)
}

// Installed returns the release that the device last reported as installed; see [Device.Confirm].
func (d *Device) Installed(ctx context.Context) (Release, error) {
	return getOptional[Release](ctx, d.portal, fmt.Sprintf("/v1/devices/%x/firmware", d.ID))
}

// Publication is a release that a maker wants to publish.
type Publication struct {
	Model   market.ID
	Version uint32
	// File is the image, and Dir the directory from which devices fetch images.
	File, Dir string
}

// Publish copies the image to the directory and then announces it in the ledger. It is idempotent.
func (p Publication) Publish(ctx context.Context, portal *client.Client, makerKey [32]byte) (r Release, err error) {
	r.Version = p.Version
	if r.Image, err = hashImageFile(p.File); err != nil {
		return r, err
	}
	maker, err := makerAccount(ctx, portal, p.Model, makerKey)
	if err != nil {
		return r, err
	}
	last, err := latestRelease(ctx, portal, ID(p.Model))
	if err != nil {
		return r, err
	}
	if r != last && r.Version <= last.Version {
		return r, usageErrorf("cannot publish this image as version %d: choose a version above %d", r.Version,
			last.Version)
	}
	if err := p.storeImage(r.Image); err != nil || r == last {
		return r, err
	}
	_, err = maker.Send(ctx, &market.FirmwareAnnounce{
		Model: p.Model, Version: r.Version, ImageHash: market.Hash(r.Hash), Size: r.Size,
	})
	return r, err
}

func makerAccount(ctx context.Context, portal *client.Client, model market.ID, key [32]byte) (*client.Account, error) {
	maker, err := portal.Account(ctx, key)
	if err != nil {
		return nil, err
	}
	var m struct {
		OEM uint64 `json:",string"`
	}
	if err = portal.Get(ctx, fmt.Sprintf("/v1/models/%x", model), &m); err == nil && m.OEM != maker.Number {
		err = usageErrorf("model %x belongs to account %d, not %d: use its maker's key", model, m.OEM, maker.Number)
	}
	return maker, err
}

func (p Publication) storeImage(image Image) error {
	f, err := os.Open(p.File)
	if err != nil {
		return err
	}
	defer f.Close()
	if err := os.MkdirAll(p.Dir, 0o755); err != nil {
		return err
	}
	return disk.WriteAtomic(filepath.Join(p.Dir, image.Name()), disk.AtomicOptions{Perm: 0o644},
		func(w io.Writer) error { return image.copyVerified(w, f) })
}

// Fetch returns the latest release, and downloads its image to the given file if the release is newer than the
// installed version. source is the URL or path of a Publication's directory, and need not be trusted. The file never
// holds unverified data.
func (d *Device) Fetch(ctx context.Context, source, file string, installed uint32) (Release, error) {
	r, err := d.Latest(ctx)
	if err != nil || r.Version <= installed {
		return r, err
	}
	if file, err = symlink.Target(file); err != nil {
		return r, err
	}
	lock, err := disk.Lock(file + ".lock") // a second process would write to the same temporary file
	if err != nil {
		return r, err
	}
	defer lock.Close()
	if stored, err := hashImageFile(file); err == nil && stored == r.Image {
		return r, nil
	}
	return r, disk.WriteAtomic(file, disk.AtomicOptions{Perm: 0o644}, func(w io.Writer) error {
		if err := r.download(ctx, w, source); err != nil {
			return fmt.Errorf("cannot fetch version %d: %w", r.Version, err)
		}
		current, err := d.Latest(ctx)
		if err == nil && current != r {
			err = fmt.Errorf("the maker replaced version %d during the download: rerun the command", r.Version)
		}
		return err
	})
}

// Confirm records that the device runs the image in file, which must be the latest release. It is idempotent.
//
// The file proves only the download. Confirm therefore also requires that running, the version that the device runs, is
// that release. If running is nil, the caller vouches for the installation.
func (d *Device) Confirm(ctx context.Context, deviceKey [32]byte, file string, running *uint32) (Release, error) {
	image, err := hashImageFile(file)
	if err != nil {
		return Release{}, err
	}
	r, err := d.Latest(ctx)
	if err != nil {
		return r, err
	}
	if r.Image != image {
		return r, usageErrorf("%s is not the latest release for model %x: run portal firmware fetch", file, d.Model)
	}
	if running != nil && *running != r.Version {
		return r, usageErrorf("cannot confirm version %d, because the device runs version %d: install %s, or correct "+
			"--installed", r.Version, *running, file)
	}
	if installed, err := d.Installed(ctx); err != nil || installed == r {
		return r, err
	}
	account, err := d.portal.Account(ctx, deviceKey)
	if err != nil {
		return r, err
	}
	ack := &market.FirmwareAck{Device: market.ID(d.ID), Version: r.Version, ImageHash: market.Hash(r.Hash)}
	_, err = account.Send(ctx, ack)
	return r, err
}
