package core

// #include "driver/disk/batch.c"
// #include "driver/disk/folder.c"
// #include "driver/disk/load.c"
// #include "driver/disk/seal.c"
// #include "driver/disk/sqlite.c"
// #include "driver/disk/tables.c"
// #include "driver/disk/wal.c"
// #include "driver/thread/modules.c"
// #include "driver/uv/advertise.c"
// #include "driver/uv/sock.c"
// #include "text/blob.c"
import "C"
