// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"github.com/edgebft/edgebft/portal/internal/feed"
	"github.com/edgebft/edgebft/portal/internal/frameimage"
	"github.com/edgebft/edgebft/workloads/market"
)

// Watch passes a service's verdicts and data to the callbacks. The data consists of frames, or of a hired sensor's
// readings. Watch follows changes of provider, and runs until the service or ctx ends.
func (c *ServiceContract) Watch(ctx context.Context) (err error) {
	p, s, err := c.open(ctx)
	if err != nil {
		return ignoreCancellation(ctx, err)
	}
	if s.Client != p.account.Number {
		return fmt.Errorf(`only the client, account %d, can watch this service; "portal service show" lists its verdicts`,
			s.Client)
	}
	p.usesForeignDevices = s.Hire
	w := &serviceWatcher{
		ServiceContract: c, party: p, callbacks: make(chan func() error, 16), unsubscribe: func() {},
		epochsWithData: make(map[uint32]bool),
	}
	if s.State == "open" {
		p.log.Info("waiting for the ledger to select a provider")
	} else {
		w.firstWholeEpoch = s.Epoch + 1
	}
	if s.hiresSensor() && c.ReadingsFile != "" {
		if w.csv, err = openReadingsCSV(c.ReadingsFile); err != nil {
			return err
		}
		defer func() { err = errors.Join(err, w.csv.close()) }()
	}
	defer w.tasks.Wait()
	defer func() { w.unsubscribe() }()
	poll := time.NewTicker(time.Second)
	defer poll.Stop()
	ended, err := w.poll(ctx)
	for err == nil && !ended {
		select {
		case <-poll.C:
			ended, err = w.poll(ctx)
		case call := <-w.callbacks:
			err = call()
		case <-ctx.Done():
			return nil
		}
	}
	return ignoreCancellation(ctx, err)
}

// serviceWatcher is the state of a running Watch.
type serviceWatcher struct {
	*ServiceContract
	*party
	// epoch is the running epoch, nextVerdictEpoch is the next epoch to get a verdict, and firstWholeEpoch is the first
	// epoch that is watched from its start.
	epoch, nextVerdictEpoch, firstWholeEpoch uint32
	epochsWithData                           map[uint32]bool // the unsettled epochs in which data has arrived

	currentDevice market.ID         // the device that the watcher is subscribed to
	callbacks     chan func() error // callbacks that the subscription passes to Watch
	csv           *readingsCSV      // nil if no readings are saved
	unsubscribe   func()
	tasks         sync.WaitGroup
}

// poll delivers new verdicts, and resubscribes if the service has switched to another device.
func (w *serviceWatcher) poll(ctx context.Context) (ended bool, err error) {
	var s service
	if err := getWithRetry(ctx, w.client, w.apiPath(), &s); err != nil {
		return false, err
	}
	w.refreshClock(ctx)
	source, err := w.fetchCurrentCamera(ctx, w.client, &s)
	if err != nil {
		return false, err
	}
	receive := func(ctx context.Context, camera market.ID) { w.receiveFrames(ctx, camera, s.frameIntervalMS()) }
	wanted := s.Resolution != 0 && w.OnFrame != nil
	if s.hiresSensor() {
		receive, wanted = w.receiveSensorReadings, w.OnReading != nil || w.OnAccess != nil || w.csv != nil
		if s.Active != 0 && s.Epoch < s.Epochs {
			source = market.ID(s.Device)
		}
	}
	if w.epoch, ended = s.Epoch, s.State == "ended"; !ended && source != w.currentDevice {
		w.unsubscribe()
		if w.currentDevice = source; wanted && source != (market.ID{}) {
			w.unsubscribe = runInBackground(ctx, &w.tasks, func(ctx context.Context) { receive(ctx, source) })
		}
	}
	list, err := w.fetchVerdicts(ctx, w.client, &s, w.nextVerdictEpoch)
	for i := 0; err == nil && i < len(list); i++ {
		v := list[i]
		if wanted && v.Verdict == market.Pass && v.Epoch >= w.firstWholeEpoch && !w.epochsWithData[v.Epoch] {
			w.log.Warn("an epoch was paid, but nothing arrived: the provider's broker may serve only the verifiers; "+
				`if your connection works, stop paying with "portal service end"`,
				"epoch", v.Epoch, "provider", v.Provider)
		}
		if w.OnVerdict != nil {
			err = w.OnVerdict(v)
		}
	}
	w.nextVerdictEpoch = max(w.nextVerdictEpoch, s.Judged)
	maps.DeleteFunc(w.epochsWithData, func(epoch uint32, _ bool) bool { return epoch < w.nextVerdictEpoch })
	return ended, err
}

// enqueue schedules a callback on the goroutine of Watch.
func (w *serviceWatcher) enqueue(ctx context.Context, call func() error) {
	select {
	case w.callbacks <- call:
	case <-ctx.Done():
	}
}

// A client accepts up to framesPerInterval frames per interval, and a burst of maxFrameBurst after a stall. A provider
// sends at most two per interval. Without this limit, a flood of frames could fill the client's disk.
const framesPerInterval, maxFrameBurst = 4, 32

func (w *serviceWatcher) receiveFrames(ctx context.Context, camera market.ID, intervalMS uint64) {
	x := &frameStream{camera: camera, service: w.Service, elapsedMS: newStopwatch()}
	x.onFrame = w.frameHandler(ctx, camera, intervalMS)
	x.follow(ctx, w.party)
}

// frameHandler returns a function that checks a camera's frames and passes them to OnFrame.
func (w *serviceWatcher) frameHandler(ctx context.Context, camera market.ID, intervalMS uint64) func(feed.Frame) {
	var decoder frameimage.Decoder
	limiter := rate.NewLimiter(rate.Limit(framesPerInterval*1000/float64(intervalMS)), maxFrameBurst)
	return func(f feed.Frame) {
		if !limiter.Allow() {
			return
		}
		arrived, delay := time.Now(), time.Duration(span{f.Captured, f.Arrived}.length())*time.Millisecond
		lines, err := decoder.Resolution(ctx, f.Image)
		if err != nil {
			w.log.Warn("skipping a frame", "error", err)
			return
		}
		w.enqueue(ctx, func() error {
			w.epochsWithData[w.epoch] = true
			return w.OnFrame(ServiceFrame{f.Image, f.Format(), camera, arrived, lines, delay})
		})
	}
}

func (w *serviceWatcher) receiveSensorReadings(ctx context.Context, sensor market.ID) {
	w.followBroker(ctx, sensor, nil, func(ctx context.Context, at brokerInfo) {
		buyer := buyerSession{Buyer: &Buyer{Key: w.Key}, account: w.account, chainID: w.chainID}
		if secret, err := buyer.password(at); err == nil && w.OnAccess != nil {
			login := Bought{
				Device: sensor, Broker: at.address, User: fmt.Sprint(w.account.Number), Password: secret.Password(),
				Topic: feed.Topic(sensor, feed.Live),
			}
			w.enqueue(ctx, func() error { return w.OnAccess(login) })
		}
		w.receiveReadings(ctx, feed.Party(w.account.Number, sensor), sensor, at, func(bool) {}, func(value string) {
			r := ServiceReading{sensor, value, time.Now()}
			w.enqueue(ctx, func() error { return w.deliverReading(r) })
		})
	})
}

func (w *serviceWatcher) deliverReading(r ServiceReading) (err error) {
	if w.epochsWithData[w.epoch] = true; w.csv != nil {
		err = w.csv.add(r.Device, r.Value)
	}
	if err == nil && w.OnReading != nil {
		err = w.OnReading(r)
	}
	return err
}
