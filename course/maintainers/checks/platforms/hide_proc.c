// Hides /proc and /sys from a program. `as-macos` makes the linker send std's calls here.
#include <dirent.h>
#include <string.h>
#include <sys/types.h>

int __real_open64(const char *path, int flags, mode_t mode);
DIR *__real_opendir(const char *path);
ssize_t __real_readlink(const char *path, char *buffer, size_t size);

static int is_under(const char *path, const char *folder) {
    size_t length = strlen(folder);
    return strncmp(path, folder, length) == 0 && (path[length] == '/' || path[length] == '\0');
}

// Replaces a hidden path with the empty one, which does not exist.
static const char *hide(const char *path) {
    // std needs this link for `current_exe`, which works on macOS too.
    if (strcmp(path, "/proc/self/exe") == 0) {
        return path;
    }
    return is_under(path, "/proc") || is_under(path, "/sys") ? "" : path;
}

int __wrap_open64(const char *path, int flags, mode_t mode) {
    return __real_open64(hide(path), flags, mode);
}

DIR *__wrap_opendir(const char *path) {
    return __real_opendir(hide(path));
}

ssize_t __wrap_readlink(const char *path, char *buffer, size_t size) {
    return __real_readlink(hide(path), buffer, size);
}
