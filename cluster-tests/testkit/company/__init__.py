"""Holdfast as a company runs it: behind a load balancer, with single sign-on and a directory, and without a root token."""

from .company import Company
from .people import PASSWORD, Person

__all__ = ["PASSWORD", "Company", "Person"]
