/* A mock disk for the store's servers, which the tests load with LD_PRELOAD (Linux only).
 *
 * The data of a pwrite stays in the process until an fdatasync, so kill -9 acts as a power cut. A
 * sync writes half of the data before its delay and the rest after it, so a record can be torn.
 *
 * The variable MOCK_DISK names a folder. Each of these files in it holds a number, and is read at
 * every sync:
 *
 *   sync_ms      The time of an fdatasync
 *   ms_per_mib   The extra time for each whole MiB
 *   lies         If it is not 0, fdatasync returns without writing anything.
 *
 * The path of each file or folder that gets an fsync is appended to the file `fsyncs` there. */
#define _GNU_SOURCE
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

#define MAX_FILES 8192

struct pending_write {
    char *bytes;
    size_t size;
    off64_t offset;
};

/* The latest write to each file descriptor. A server syncs each record before it writes the next,
 * and each write to a marker replaces the previous one. */
static struct pending_write pending[MAX_FILES];

/* make and cargo load this library too, and need the real disk. */
static int is_store(void) {
    return strncmp(program_invocation_short_name, "store", strlen("store")) == 0;
}

static FILE *open_in_folder(const char *name, const char *mode) {
    char path[PATH_MAX];
    snprintf(path, sizeof path, "%s/%s", getenv("MOCK_DISK"), name);
    return fopen(path, mode);
}

static long read_setting(const char *name) {
    long value = 0;
    FILE *file = open_in_folder(name, "r");
    if (file) {
        if (fscanf(file, "%ld", &value) != 1) value = 0;
        fclose(file);
    }
    return value;
}

static void write_range(int fd, size_t start, size_t end) {
    const struct pending_write *data = &pending[fd];
    long size = end - start;
    if (syscall(SYS_pwrite64, fd, data->bytes + start, size, data->offset + start) != size) abort();
}

ssize_t pwrite64(int fd, const void *bytes, size_t size, off64_t offset) {
    if (!is_store()) return syscall(SYS_pwrite64, fd, bytes, size, offset);
    free(pending[fd].bytes);
    pending[fd] = (struct pending_write){memcpy(malloc(size), bytes, size), size, offset};
    return size;
}

int fdatasync(int fd) {
    if (!is_store()) return syscall(SYS_fdatasync, fd);
    size_t size = pending[fd].size;
    if (read_setting("lies")) return 0;
    write_range(fd, 0, size / 2);
    usleep(1000 * (read_setting("sync_ms") + read_setting("ms_per_mib") * (size >> 20)));
    write_range(fd, size / 2, size);
    pending[fd].size = 0;
    return 0;
}

int fsync(int fd) {
    if (!is_store()) return syscall(SYS_fsync, fd);
    char link[64];
    char path[PATH_MAX] = "";
    snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    FILE *log = open_in_folder("fsyncs", "a");
    if (!log || readlink(link, path, sizeof path - 1) < 0) abort();
    fprintf(log, "%s\n", path);
    return fclose(log);
}
