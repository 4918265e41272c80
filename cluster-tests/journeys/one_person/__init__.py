"""The parts of test_one_person.py: the cluster, the person, her steps and her requests."""
