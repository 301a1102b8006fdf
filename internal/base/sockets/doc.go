// SPDX-License-Identifier: Apache-2.0

// Package sockets makes reads and writes of TCP connections cheaper for processes that wake
// thousands of times a second for little work.
//
// Whenever a goroutine enters a system call, package net notifies the runtime, in case the call blocks. If the process
// was idle, that wakes the runtime's monitor thread (sysmon), which then polls every 20 microseconds. This costs a
// tenth of the CPU time of replicas under medium load, and a sixth at light load. System calls on the sockets that the
// runtime's poller manages never block, so the runtime need not be notified.
package sockets
