// A stand-in for the setuid program through which Tango starts a job.
//
//   autodriver -u PROCESSES -f FILE_BYTES -t SECONDS -o OUTPUT_BYTES FOLDER
//
// It moves FOLDER into the home of the user `autograde`, and runs make there as that user, with the
// given limits and the caller's environment. It does not truncate the output.
#include <stdio.h>
#include <string.h>
#include <unistd.h>

static const char SCRIPT[] =
    "mv \"$4\" /home/autograde && cd \"/home/autograde/$4\" && chown -R autograde: . && "
    "exec timeout --signal=KILL \"$3\" prlimit --nproc=\"$1\" --fsize=\"$2\" "
    "setpriv --reuid=autograde --regid=autograde --init-groups /usr/bin/make";

int main(int argc, char **argv) {
    if (argc != 10 || strcmp(argv[1], "-u") || strcmp(argv[3], "-f") || strcmp(argv[5], "-t")) {
        fputs("mock autodriver: unsupported arguments\n", stderr);
        return 1;
    }
    if (setuid(0) == 0) {
        execl("/bin/sh", "sh", "-c", SCRIPT, "sh", argv[2], argv[4], argv[6], argv[9], NULL);
    }
    perror("mock autodriver");
    return 1;
}
