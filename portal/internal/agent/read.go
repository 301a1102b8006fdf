// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"time"

	paho "github.com/eclipse/paho.mqtt.golang"

	"github.com/edgebft/edgebft/internal/base/ctxtime"
	"github.com/edgebft/edgebft/internal/base/safecsv"
	"github.com/edgebft/edgebft/workloads/market"
)

// announceAndSave reports the purchased access to the user, and then saves the device's readings.
func (s *buyerSession) announceAndSave(ctx context.Context, object market.ID, b Bought) error {
	s.announce(b)
	return s.saveReadings(ctx, object, b)
}

func (s *buyerSession) announce(b Bought) {
	if s.Ready != nil {
		s.Ready(b)
	}
}

// saveReadings appends a device's readings to the CSV file until the access expires. The access may be extended
// meanwhile. The parameter object identifies the topic or device that the access was granted for.
func (s *buyerSession) saveReadings(ctx context.Context, object market.ID, b Bought) error {
	if s.csv == nil {
		return nil
	}
	broker, err := brokerURL(b.Broker)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	o := mqttOptions(broker).SetUsername(b.User).SetPassword(b.Password).SetConnectRetry(true).SetConnectRetryInterval(time.Second)
	log := s.Logger.With("device", fmt.Sprintf("%x", b.Device), "broker", b.Broker)
	const remedy = "; if the access was bought with another password, use the device's own portal (--portal)"
	o.SetConnectionNotificationHandler(logConnectFailures(ctx, log, "no connection to the broker, retrying"+remedy))
	o.SetOnConnectHandler(func(c paho.Client) {
		t := c.Subscribe(b.Topic, 0, func(_ paho.Client, m paho.Message) {
			if err := s.csv.add(b.Device, string(m.Payload())); err != nil {
				cancel(err)
			}
		})
		if err := awaitSubscribeResult(t); err != nil && ctx.Err() == nil {
			log.Warn("cannot subscribe to the readings"+remedy, "error", err)
		}
	})
	o.SetConnectionLostHandler(func(_ paho.Client, err error) {
		s.Logger.Info("lost the connection to the broker; retrying", "error", err)
	})
	c := paho.NewClient(o)
	c.Connect()
	defer c.Disconnect(0)
	for {
		var now status
		if err := getWithRetry(ctx, s.client, "/v1/status", &now); err == nil {
			if b.Until, err = s.fetchAccessExpiry(ctx, object); err == nil && b.Until <= now.currentTime() {
				s.Logger.Info("access has expired", "device", fmt.Sprintf("%x", b.Device))
				return nil
			}
		}
		left := time.Duration(max(b.Until, now.currentTime())-now.currentTime()) * time.Millisecond
		if ctxtime.Sleep(ctx, min(max(left, 100*time.Millisecond), time.Minute)) != nil {
			if err := context.Cause(ctx); !errors.Is(err, context.Canceled) {
				return err
			}
			return nil
		}
	}
}

// readingsCSV is a CSV file to which readings are appended. Its columns are time, device and value.
type readingsCSV struct {
	mu   sync.Mutex
	file *os.File
	csv  *safecsv.Writer
}

func openReadingsCSV(path string) (*readingsCSV, error) {
	if err := checkReadingsCSV(path); err != nil {
		return nil, err
	}
	f, err := os.OpenFile(path, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		return nil, err
	}
	t := &readingsCSV{file: f, csv: safecsv.NewWriter(f)}
	if info, err := f.Stat(); err == nil && info.Size() == 0 {
		return t, errors.Join(t.csv.Write([]string{"time", "device", "value"}), t.flush())
	}
	return t, nil
}

// checkReadingsCSV rejects an existing file that does not look like CSV, such as a key file.
func checkReadingsCSV(path string) error {
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() || info.Size() == 0 {
		return nil
	}
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	line, _ := bufio.NewReader(f).ReadSlice('\n')
	if bytes.Count(line, []byte(",")) < 2 || bytes.ContainsAny(line, "{[\x00") {
		return fmt.Errorf("%s is not a CSV file with the columns time,device,value: choose another file for --save", path)
	}
	return nil
}

// add appends a reading with its arrival time.
func (t *readingsCSV) add(device market.ID, value string) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if err := t.csv.Write([]string{time.Now().UTC().Format("2006-01-02T15:04:05.000Z"), fmt.Sprintf("%x", device), value}); err != nil {
		return err
	}
	return t.flush()
}

func (t *readingsCSV) flush() error {
	t.csv.Flush()
	return t.csv.Error()
}

func (t *readingsCSV) close() error {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.file.Close()
}
