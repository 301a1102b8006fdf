// SPDX-License-Identifier: Apache-2.0

// Package sockets makes reads and writes of TCP connections cheaper for processes that wake
// thousands of times a second for little work.
//
// Whenever a goroutine enters a system call, package net notifies the runtime, in case the call blocks. That wakes the
// monitor thread of a process that had been idle, which then polls every 20 microseconds. This costs a tenth of the CPU
// time of replicas under medium load, and a sixth at light load. Calls on sockets of the poller never block, so the
// runtime need not be notified.
package sockets
