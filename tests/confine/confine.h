// EX_OSERR. The program under test has not started.
#define EXIT_NOT_CONFINED 71

// These two end the process with a message, if the result is negative or the condition is false.
int must(long result, const char *what);
void require(int condition, const char *what);

// Steps of a plan.
void filter_allow(char *call);
void filter_narrow(char *setting);
void filter_errno(char *name);

// Starts the process that records and answers refused calls, and returns a socket to it. It ends with the last process under the filter.
int filter_start_watcher(int record);
void filter_load(int watcher);
