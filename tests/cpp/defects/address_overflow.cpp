// ctest: defect(out of bounds)
int main(int argc, char **)
{
    volatile int one[1] = {argc};
    return one[argc] & 0;
}
