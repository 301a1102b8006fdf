# SPDX-License-Identifier: Apache-2.0
# Prints this machine's model, temperatures and throttling state, in lines of a key and a value. Changes nothing.
# Argument: a root directory other than /, for tests.
exec 2>/dev/null
values() {
	key=$1
	shift
	for file; do read -r value <"$file" && echo "$key $value"; done
}
echo "model $(tr -d '\0' <"$1/proc/device-tree/model" || sed -n 's/^model name[^:]*: *//p' "$1/proc/cpuinfo" | sed -n 1p)"
values temperature "$1"/sys/class/thermal/thermal_zone*/temp
values events "$1"/sys/devices/system/cpu/cpu*/thermal_throttle/*_throttle_count
for device in "$1"/sys/class/thermal/cooling_device*; do
	read -r kind <"$device/type" && case $kind in *cpufreq*) values cooling "$device/cur_state" ;; esac
done
for device in "$1"/sys/class/hwmon/hwmon*; do
	read -r kind <"$device/name" && [ "$kind" = rpi_volt ] || continue
	values alarm "$device/in0_lcrit_alarm"
	# The driver clears the alarm and the firmware's sticky bits every 2 s. Only its log keeps a short undervoltage:
	# print the uptime in seconds at the last one.
	echo "undervoltage 0$({ dmesg || journalctl -kq -p crit -n 20 -o short-monotonic; } |
		sed -n 's/^\[ *\([0-9]*\).*Under-*voltage.*/\1/p' | tail -n 1)"
done
# The file is deprecated, and reading it logs a kernel warning.
vcgencmd get_throttled | sed -n 's/^throttled=0x/firmware /p' | grep . ||
	values firmware "$1"/sys/devices/platform/soc*/*firmware/get_throttled
exit 0
