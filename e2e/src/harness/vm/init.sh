#!/busybox sh
# PID 1 of the test guest, started from its initramfs. It merges the host's read-only directories that /layers lists into
# the guest's root, with writes kept in memory, and runs /job there. Any failure ends PID 1, which stops the guest without
# an exit status.
set -eu
/busybox mkdir /bin /host /changes /new
/busybox --install -s /bin
for module in /modules/*; do insmod "$module"; done
mount -t 9p -o ro,trans=virtio,version=9p2000.L,cache=loose,msize=512000 host /host
mount -t tmpfs tmpfs /changes
mkdir /changes/upper /changes/work
mount -t overlay -o "lowerdir=$(cat /layers),upperdir=/changes/upper,workdir=/changes/work" overlay /new
mount -t proc proc /new/proc
mount -t sysfs sysfs /new/sys
mount -t devtmpfs devtmpfs /new/dev
mount -t tmpfs tmpfs /new/run
ln -s /proc/self/fd /new/dev/fd
cp /busybox /job /new/run
exec switch_root /new /bin/sh -eu /run/job
